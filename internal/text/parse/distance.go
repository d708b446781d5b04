package parse

// Distance returns the edit distance of a and b: the number of letters to add, remove, replace or
// swap with their neighbour. It compares only the first 100 bytes, and adds the length of the
// longer rest.
func Distance(a, b string) int {
	const longest = 100 // Limit the lengths, because the work grows with their product.
	if rest := max(len(a), len(b)) - longest; rest > 0 {
		return rest + Distance(a[:min(len(a), longest)], b[:min(len(b), longest)])
	}
	// d[i][j] is the distance between a[:i] and b[:j].
	d := make([][]int, len(a)+1)
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			default:
				d[i][j] = 1 + min(d[i-1][j], d[i][j-1], d[i-1][j-1])
				isSwap := i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]
				if isSwap {
					d[i][j] = min(d[i][j], 1+d[i-2][j-2])
				}
			}
		}
	}
	return d[len(a)][len(b)]
}
