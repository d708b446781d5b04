package s3

// nvmePolynomial is the reflected polynomial of CRC-64/NVME (NVM Express NVM command set
// specification, "64b CRC polynomial").
const nvmePolynomial = 0x9a6c9329ac4bc9b5

// crcField computes with polynomials over GF(2), modulo the reflected polynomial of a CRC. The
// highest bit of a word is the coefficient of x^0. The CRC of A followed by B is
// CRC(A)·x^(8·len(B)) + CRC(B), because the initial and the final inversion cancel out. Mark Adler
// explains it at https://stackoverflow.com/a/23126768.
type crcField[T uint32 | uint64] struct {
	poly T
	one  T // the polynomial 1, that is x^0

	// powers[i] is x^(8·2^i). Multiplying a CRC by powers[i] shifts the CRC past 2^i bytes. This
	// covers lengths up to 2^48 bytes, which no object reaches.
	powers [48]T
}

// newCRCField returns the crcField for the reflected polynomial of a CRC. It computes the table of
// powers by repeated squaring.
func newCRCField[T uint32 | uint64](poly T) *crcField[T] {
	// In a reflected CRC, the highest bit stands for x^0, and each shift to the right multiplies by
	// x.
	highestBit := ^(^T(0) >> 1)
	f := &crcField[T]{poly: poly, one: highestBit}
	p := f.one >> 8 // the polynomial x^8, which stands for one byte
	for i := range f.powers {
		f.powers[i] = p
		p = f.multiply(p, p)
	}
	return f
}

// multiply returns a·b modulo the polynomial.
func (f *crcField[T]) multiply(a, b T) T {
	var product T
	// Go through the coefficients of a, from x^0 upwards, and add b wherever one is set.
	for ; a != 0; a <<= 1 {
		if a&f.one != 0 {
			product ^= b
		}
		// Multiply b by x, and reduce it modulo the polynomial.
		carry := b & 1
		b >>= 1
		if carry != 0 {
			b ^= f.poly
		}
	}
	return product
}

// combine returns the CRC of A followed by B. a is the CRC of A, b is the CRC of B, and length is
// the length of B in bytes. The CRC of no bytes is 0.
func (f *crcField[T]) combine(a, b T, length int64) T {
	// Multiply a by x^(8·length), with one factor for each bit that is set in length.
	for i := 0; length > 0 && i < len(f.powers); i++ {
		if length&1 != 0 {
			a = f.multiply(a, f.powers[i])
		}
		length >>= 1
	}
	return a ^ b
}
