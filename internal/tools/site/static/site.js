// This script adds copy buttons, and a search that needs no server. Pages also work without it.
(() => {
  "use strict";
  const root = document.documentElement.dataset.root;

  for (const pre of document.querySelectorAll("pre:not(.output)")) {
    const button = document.createElement("button");
    button.className = "copy";
    button.textContent = "Copy";
    button.addEventListener("click", () => copy(pre, button));
    const box = document.createElement("div");
    box.className = "code";
    pre.replaceWith(box);
    box.append(pre, button);
  }

  // copy puts a code block on the clipboard. If the block has commands, it leaves out their prompts
  // and their output.
  async function copy(pre, button) {
    const commands = [...pre.querySelectorAll(".command")];
    const text = commands.length ? commands.map(c => c.textContent).join("") : pre.textContent;
    try {
      await navigator.clipboard.writeText(text);
    } catch { // navigator.clipboard works only with HTTPS.
      const area = document.createElement("textarea");
      area.value = text;
      button.after(area);
      area.select();
      document.execCommand("copy");
      area.remove();
    }
    button.textContent = "Copied";
    setTimeout(() => button.textContent = "Copy", 1500);
  }

  // The table of contents stays open beside the text if the window is wide enough.
  const contents = document.querySelector(".contents");
  const wide = matchMedia("(min-width: 87rem)");
  if (contents) {
    const open = () => contents.open = wide.matches;
    open();
    wide.addEventListener("change", open);
  }

  const box = document.querySelector(".search");
  if (!box) return;
  const input = box.querySelector("input");
  const results = box.querySelector(".results");
  box.hidden = false;

  const load = name => new Promise((done, failed) => {
    const script = document.createElement("script");
    script.src = root + "static/" + name;
    script.onload = done;
    script.onerror = failed;
    document.head.append(script);
  });

  const common = new Set(("a an and are as at be by can do does for from has have how i if in into is it its make me my " +
    "not of on or our should so that the their there this to up was we what when where which who why will with " +
    "you your ostor").split(" "));
  // stem removes a word's ending, so that "delete", "deletes" and "deleting" become the same search
  // term.
  const stem = word => word.length > 3 ? word.replace(/(ings?|ed|es|e|(?<!s)s)$/, "") : word;
  const term = word => {
    word = word.toLowerCase();
    return common.has(word) ? null : stem(word);
  };

  let index;
  const ready = () => index ??= Promise.all([load("minisearch.js"), load("search-data.js")]).then(() => {
    const search = new MiniSearch({
      fields: ["page", "heading", "text", "code"], processTerm: term,
      storeFields: ["page", "heading", "url", "text", "code", "weight"],
      searchOptions: {
        boost: { page: 2, heading: 3, code: 0.3 }, prefix: t => t.length > 2, fuzzy: t => t.length > 4 ? 0.2 : 0,
        boostDocument: (id, t, stored) => stored.weight,
      },
    });
    search.addAll(searchData);
    return search;
  });

  // find searches the manual. Sections that contain more of the question's words come first.
  async function find(question) {
    const search = await ready();
    const found = search.search(question);
    for (const r of found) r.score *= r.queryTerms.length ** 2;
    return found.sort((a, b) => b.score - a.score).slice(0, 12);
  }

  async function show() {
    const question = input.value.trim();
    const found = question ? await find(question) : [];
    if (question !== input.value.trim()) return; // The user has typed on, so this result is stale.
    results.replaceChildren(...found.map(entry));
    if (question && !found.length) {
      const none = document.createElement("li");
      none.textContent = "Nothing found";
      results.append(none);
    }
    results.hidden = !question;
  }

  function entry(r) {
    const li = document.createElement("li"), a = document.createElement("a");
    a.href = root + r.url;
    const title = document.createElement("strong"), where = document.createElement("small");
    title.textContent = r.heading;
    where.textContent = r.heading === r.page ? "" : r.page;
    a.append(title, where, excerpt(r));
    li.append(a);
    return li;
  }

  // excerpt returns the text around the first word that was found, and marks such words.
  function excerpt(r) {
    const p = document.createElement("span");
    const terms = new Set(r.terms);
    const words = `${r.text} ${r.code}`.split(/(?<=\s)/);
    const hit = word => word.split(/[\n\r\p{Z}\p{P}]+/u).some(w => w && terms.has(term(w)));
    const first = Math.max(0, words.findIndex(hit) - 6);
    for (const word of words.slice(first, first + 28)) {
      if (hit(word)) {
        const mark = document.createElement("mark");
        mark.textContent = word.trimEnd();
        p.append(mark, " ");
      } else {
        p.append(word);
      }
    }
    return p;
  }

  input.addEventListener("focus", () => { ready(); show(); });
  input.addEventListener("input", show);
  document.addEventListener("click", e => { if (!box.contains(e.target)) results.hidden = true; });
  document.addEventListener("keydown", e => {
    if (e.key === "/" && !/^(INPUT|TEXTAREA)$/.test(document.activeElement.tagName)) {
      e.preventDefault();
      input.focus();
    } else if (e.key === "Escape") {
      results.hidden = true;
      input.blur();
    } else if ((e.key === "ArrowDown" || e.key === "ArrowUp") && box.contains(document.activeElement)) {
      const all = [input, ...results.querySelectorAll("a")];
      const next = all[all.indexOf(document.activeElement) + (e.key === "ArrowDown" ? 1 : -1)];
      if (next) {
        e.preventDefault();
        next.focus();
      }
    } else if (e.key === "Enter" && document.activeElement === input) {
      results.querySelector("a")?.click();
    }
  });
})();
