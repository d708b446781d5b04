// The script of the console: dialogs, selections, and uploads. Everything else is HTML and hx.js.
// Pages name what their elements do with data attributes, and this file listens on the document. So
// it also works for parts that hx.js puts in later.
"use strict";
(() => {
  const $ = (selector, within = document) => within.querySelector(selector);

  // All URLs are relative to <base>, which is relative itself. It must stay when hx.js changes the address.
  $("base").href = document.baseURI;

  // ---- Small things

  document.addEventListener("click", (e) => {
    const at = (selector) => e.target.closest(selector);
    let el;
    if ((el = at("[data-open]"))) open(el.dataset.open);
    else if ((el = at("[data-close]"))) el.closest("dialog").close();
    else if ((el = at("[data-dismiss]"))) el.parentElement.remove();
    else if ((el = at("[data-copy]"))) copy(el);
    else if ((el = at("[data-move]"))) askWhere(el.dataset.move);
    else if ((el = at("[data-more]"))) addField(el);
    else if ((el = at("[data-upload]"))) $("#choose-upload").showModal();
    else if ((el = at("[data-choose]"))) chooseFiles(el.dataset.choose);
    else if ((el = at("[data-select]"))) el.select();
    else if (at("[data-skip]")) skip(e);
    else if (e.target.matches("dialog")) e.target.close(); // outside of its content
  });

  function skip(e) {
    e.preventDefault(); // "#main" is relative to <base> too, so it would lead to the first page
    $("main").focus();
  }

  // Only the browser can find out what is at an address.
  document.addEventListener("hx:load", ({ detail: { part } }) => {
    const guess = part.matches("[data-probe]") ? part : $("[data-probe]", part);
    if (guess) {
      fetch(guess.dataset.probe, { mode: "no-cors", cache: "no-store", signal: AbortSignal.timeout(5000) })
        .catch(() => { guess.hidden = false; }).finally(() => delete guess.dataset.probe);
    }
    const shared = $("[data-shared-origin]", part);
    if (shared && new URL(document.baseURI).pathname !== "/") {
      fetch("/", { credentials: "omit", redirect: "manual", cache: "no-store" }).then((reply) => {
        if (!reply.headers.has("x-amz-request-id")) return;
        shared.hidden = false;
        $("button", shared.closest("form")).disabled = true;
        $("[data-sign-on]", part)?.remove();
      }, () => {});
    }
  });

  function open(id) {
    const dialog = document.getElementById(id);
    $("[role=alert]", dialog)?.replaceChildren(); // of the last time
    dialog.showModal();
  }

  // The server compares it with the session, which another tab may have changed.
  const visitor = () => ({ "X-Visitor": $("[data-visitor]")?.dataset.visitor || "" });
  document.addEventListener("hx:request", (e) => Object.assign(e.detail.headers, visitor()));

  // A message about an error would be behind an open dialog. So it goes into the dialog.
  function alerts() {
    const dialog = $("dialog[open]");
    if (!dialog) return $("#alerts");
    if (!$("[role=alert]", dialog)) dialog.prepend(Object.assign(make("div"), { role: "alert" }));
    dialog.scrollTop = 0; // it may be higher than the window
    return $("[role=alert]", dialog);
  }
  document.addEventListener("hx:swap", (e) => {
    if (e.detail.target.id === "alerts") e.detail.target = alerts();
  });

  const unreachable = "The server cannot be reached. Try again.";
  document.addEventListener("hx:error", () => {
    alerts().replaceChildren(Object.assign(make("p", unreachable), { className: "problem" }));
  });

  // The overview asks again and again. When it gets an answer, the last failure is over.
  document.addEventListener("hx:load", (e) => {
    if (e.detail.part.id === "overview") $("#alerts .problem")?.remove();
  });

  // A page that deletes or moves objects sends requests until it is done. Leaving the page ends that.
  // Otherwise the next reply would bring the page back.
  document.addEventListener("hx:request", (e) => {
    const work = $("form[data-work]");
    if (work && e.detail.source !== work) hx.abort(work);
  });

  // After a click, a keyboard and a screen reader go on with the new page.
  let first = true;
  document.addEventListener("hx:load", (e) => {
    if (!first && e.detail.part === document.body && document.activeElement === document.body) $("main")?.focus({ preventScroll: true });
    first = false;
  });

  async function copy(button) {
    const input = $("input, textarea", button.parentElement);
    input.select();
    try {
      await navigator.clipboard.writeText(input.value);
    } catch {
      document.execCommand("copy"); // the clipboard needs HTTPS
    }
    button.classList.add("primary");
    setTimeout(() => button.classList.remove("primary"), 900);
  }

  function addField(button) {
    const last = button.previousElementSibling;
    const next = last.cloneNode(true);
    for (const input of next.querySelectorAll("input")) input.value = "";
    last.after(next);
    $("input", next).focus();
  }

  // Forms that delete something ask first. The listener runs before the one of hx.js.
  document.addEventListener("submit", (e) => {
    const form = e.target;
    if (form.dataset.confirm && !confirm(form.dataset.confirm)) {
      e.preventDefault();
      e.stopImmediatePropagation();
    } else if (form.dataset.go) {
      e.preventDefault();
      e.stopImmediatePropagation();
      hx.visit(form.dataset.go + encodeURIComponent(new FormData(form).get("bucket")));
    }
  }, true);

  document.addEventListener("change", (e) => {
    if (e.target.matches("[data-all]")) {
      for (const box of document.querySelectorAll("input[name=key]:not(:disabled)")) box.checked = e.target.checked;
    }
    if (e.target.matches("[data-all], input[name=key]")) {
      const count = document.querySelectorAll("input[name=key]:checked").length;
      const text = $("[data-count]");
      if (text) text.textContent = count + " selected";
    }
    if (e.target.matches("[data-files], [data-folder]")) {
      uploadAll([...e.target.files].map((file) => ({ file, path: file.webkitRelativePath || file.name })), folder());
      e.target.value = "";
    }
  });

  function chooseFiles(kind) {
    $("#choose-upload").close();
    $(kind === "folder" ? "[data-folder]" : "[data-files]").click();
  }

  // ---- Moving

  // askWhere opens the dialog for one key, or else for the selection.
  function askWhere(key) {
    const keys = key ? [key] : [...document.querySelectorAll("input[name=key]:checked")].map((box) => box.value);
    const single = keys.length === 1, fields = $("#move form").elements;
    const [, parent = "", name] = /^(.*\/)?(.*)$/s.exec(keys[0].replace(/\/$/, ""));
    const here = folder()?.prefix ?? parent;
    const hidden = (name, value) => Object.assign(make("input"), { type: "hidden", name, value });
    $("#move [data-keys]").replaceChildren(hidden("prefix", here), ...keys.map((k) => hidden("key", k)));
    $("#move-title").textContent = single ? "Rename or move" : `Move ${keys.length} items`;
    fields.name.disabled = fields.name.parentElement.hidden = !single;
    fields.name.value = name;
    fields.folder.value = single ? parent : here;
    fields.bucket.value = fields.bucket.defaultValue;
    fields.resets.checked = false;
    open("move");
    if (single) fields.name.setSelectionRange(0, name.lastIndexOf(".") > 0 ? name.lastIndexOf(".") : name.length);
  }

  // Each step replaces the page, which would swallow a click between pressing and releasing.
  document.addEventListener("pointerdown", (e) => { if (e.button === 0) e.target.closest("#stop")?.click(); });

  // ---- An earlier time
  //
  // The field has the browser's local time. The server gets it with the offset of that day.

  const localTime = (date) => new Date(date - date.getTimezoneOffset() * 60000).toISOString().slice(0, 19);

  document.addEventListener("hx:load", ({ detail: { part } }) => {
    const field = $("[data-moment]", part);
    if (!field) return;
    field.value = localTime(new Date(field.dataset.moment || Date.now()));
    $("[data-zone]").textContent = Intl.DateTimeFormat().resolvedOptions().timeZone;
  });
  document.addEventListener("formdata", (e) => {
    const field = $("[data-moment]", e.target);
    if (!field) return;
    const date = new Date(field.value), behind = date.getTimezoneOffset();
    const offset = (behind > 0 ? "-" : "+") + new Date(Math.abs(behind) * 60000).toISOString().slice(11, 16);
    e.formData.set(field.name, localTime(date) + offset);
  }, true);

  // ---- Drag and drop

  const folder = () => $("[data-drop]")?.dataset;

  document.addEventListener("dragover", (e) => {
    if (!folder() || !e.dataTransfer.types.includes("Files")) return;
    e.preventDefault();
    $("[data-drop]").classList.add("over");
  });
  document.addEventListener("dragleave", (e) => {
    if (!e.relatedTarget) $("[data-drop]")?.classList.remove("over");
  });
  document.addEventListener("drop", async (e) => {
    const to = folder();
    if (!to) return;
    e.preventDefault();
    $("[data-drop]").classList.remove("over");
    const entries = [...e.dataTransfer.items].map((item) => item.webkitGetAsEntry()).filter(Boolean);
    const files = [];
    for (const entry of entries) await walk(entry, "", files);
    uploadAll(files, to);
  });

  async function walk(entry, parent, files) {
    const path = parent + entry.name;
    if (entry.isFile) {
      files.push({ path, file: await new Promise((done, failed) => entry.file(done, failed)) });
      return;
    }
    const reader = entry.createReader();
    for (;;) { // each call returns some entries
      const some = await new Promise((done, failed) => reader.readEntries(done, failed));
      if (some.length === 0) return;
      for (const child of some) await walk(child, path + "/", files);
    }
  }

  // ---- Uploads
  //
  // Up to `parallel` requests run at once. Each file is a list of them: one for a small file, and one
  // for each part of a large one.

  // When the server is away, each request is tried again for about two minutes. After that, the
  // user can try again.
  //
  // A file is "waiting", "running" or "asking" whether it may replace an object. It ends as "done",
  // "skipped", "cancelled" or "failed".

  const parallel = 4, tries = 12;
  const uploads = { files: [], waiting: [], running: 0, begun: 0, sent: 0 };
  const inState = (...states) => uploads.files.filter((f) => states.includes(f.state));
  const isOpen = (f) => ["waiting", "running", "asking"].includes(f.state);
  const busy = () => uploads.running > 0 || uploads.waiting.length > 0;
  const unfinished = () => busy() || inState("asking").length > 0;

  function uploadAll(files, to) {
    enqueue(files.map(({ file, path }) => ({ file, bucket: to.bucket, key: to.prefix + path })));
  }

  // enqueue adds files. The answer of a file is "replace" or "skip", once the user has given one.
  function enqueue(files) {
    if (files.length === 0) return;
    if (!unfinished()) Object.assign(uploads, { files: [], begun: Date.now(), sent: 0 });
    for (const { file, bucket, key, answer } of files) {
      const f = { file, bucket, key, answer, sent: 0, state: "waiting", requests: 0, stop: new AbortController() };
      uploads.files.push(f);
      uploads.waiting.push(step(f, begin));
    }
    next();
    show();
  }

  function next() {
    while (uploads.running < parallel && uploads.waiting.length > 0) {
      const work = uploads.waiting.shift();
      uploads.running++;
      work().finally(() => {
        uploads.running--;
        next();
        if (busy()) showSoon();
        else finish();
      });
    }
  }

  // step returns work for the queue. The parts of a stopped file are dropped after its last request,
  // because only the reply to the first one tells the id of the upload.
  const step = (f, work) => async () => {
    if (!isOpen(f)) return;
    f.requests++;
    f.state = "running";
    try {
      await work(f);
    } catch (e) {
      if (!isOpen(f)) return;
      if (e.status !== 412) Object.assign(f, { state: "failed", error: e.message });
      else if (f.answer === "skip") stop(f, "skipped");
      else if (f.answer === "replace" && e.kept) uploads.waiting.unshift(resume(f));
      else f.state = "asking";
    } finally {
      if (--f.requests === 0 && f.stop.signal.aborted) await discard(f);
    }
  };

  // resume goes on after "replace". Parts that the server has are not sent again.
  function resume(f) {
    f.state = "waiting";
    return step(f, f.uploadId ? complete : begin);
  }

  function stop(f, state) {
    if (!isOpen(f)) return;
    f.state = state;
    f.stop.abort();
    if (f.requests === 0 && f.uploadId) uploads.waiting.unshift(() => discard(f));
  }

  // decide applies a choice of the user to some files: "replace", "skip" or "cancel".
  function decide(files, choice) {
    for (const f of files.filter(isOpen)) {
      if (choice === "cancel") stop(f, "cancelled");
      else f.answer = choice;
      if (f.state !== "asking") continue;
      if (choice === "skip") stop(f, "skipped");
      else uploads.waiting.push(resume(f));
    }
    next();
    if (busy()) show();
    else finish();
  }

  async function begin(f) {
    const memory = ["upload", f.bucket, f.key, f.file.size, f.file.lastModified].join("|");
    const keep = f.answer !== "replace";
    const start = await ask(f, "", { uploadId: localStorage.getItem(memory) || "", keep });
    if (start.url) {
      await send(f, start.url, f.file, { "Content-Type": f.file.type, "If-None-Match": keep && "*" });
      f.state = "done";
      return;
    }
    localStorage.setItem(memory, start.uploadId);
    Object.assign(f, { uploadId: start.uploadId, partSize: start.partSize, parts: start.parts || [], memory });
    f.stop.signal.throwIfAborted();
    f.numbers = [];
    const has = new Set(f.parts.map((p) => p.number));
    for (let n = 1; (n - 1) * f.partSize < f.file.size; n++) if (!has.has(n)) f.numbers.push(n);
    for (const p of f.parts) progress(f, p.size, true);
    f.left = f.numbers.length;
    f.urls = new Map();
    if (f.left === 0) await complete(f);
    // Parts of a file that has begun come before new files.
    else uploads.waiting.unshift(...f.numbers.map((n) => step(f, () => sendPart(f, n))));
  }

  async function sendPart(f, n) {
    if (!f.urls.has(n)) {
      const from = f.numbers.indexOf(n);
      const numbers = f.numbers.slice(from, from + 50);
      const asked = ask(f, "/parts", { numbers, uploadId: f.uploadId });
      numbers.forEach((m, i) => f.urls.set(m, async () => (await asked).urls[i]));
    }
    const blob = f.file.slice((n - 1) * f.partSize, n * f.partSize);
    f.parts.push({ number: n, etag: await send(f, await f.urls.get(n)(), blob) });
    if (--f.left === 0) await complete(f);
  }

  async function complete(f) {
    f.stop.signal.throwIfAborted();
    await ask(f, "/complete", { uploadId: f.uploadId, parts: f.parts, keep: f.answer !== "replace" });
    localStorage.removeItem(f.memory);
    Object.assign(f, { state: "done", uploadId: "" });
  }

  // discard drops the parts of an upload.
  async function discard(f) {
    if (!f.uploadId) return;
    f.stop = new AbortController(); // this request is tried again, although the file has stopped
    try {
      await ask(f, "/abort", { uploadId: f.uploadId });
      localStorage.removeItem(f.memory);
      Object.assign(f, { uploadId: "", error: f.error && "Aborted. Its parts are deleted." });
    } catch (e) {
      Object.assign(f, { state: "failed", error: "Its parts could not be deleted. " + e.message });
    }
  }

  // wait sleeps before the next attempt. It reports false when there should be none, because the
  // server has refused the request or has been away for too long, or the file has stopped. Status 0
  // is a broken connection.
  async function wait(f, attempt, status) {
    const { signal } = f.stop;
    if (attempt >= tries || (status >= 400 && status < 500) || signal.aborted) return false;
    uploads.away = true;
    show();
    await new Promise((done) => {
      setTimeout(done, Math.min(500 * 2 ** attempt, 15000));
      signal.addEventListener("abort", done);
    });
    return !signal.aborted;
  }

  // refusal is the error of a request. kept says that the request was not to replace an object.
  const refusal = (text, status, kept) => Object.assign(new Error(text || unreachable), { status, kept });

  // ask sends a request to the console, which answers with JSON.
  async function ask(f, what, more) {
    const body = JSON.stringify({ key: f.key, size: f.file.size, type: f.file.type, ...more });
    const headers = { "Content-Type": "application/json", Accept: "application/json", ...visitor() };
    for (let attempt = 1; ; attempt++) {
      const reply = await fetch(`./buckets/${encodeURIComponent(f.bucket)}/upload${what}`, { method: "POST", body, headers })
        .catch(() => null);
      if (reply?.ok) return reply.status === 204 ? null : reply.json();
      if (!await wait(f, attempt, reply?.status || 0)) throw refusal(await reply?.text(), reply?.status, more.keep);
    }
  }

  // The gateway never answers 413.
  const tooLarge = "A proxy in front of the console refuses requests of this size. In nginx, set client_max_body_size 0.";

  // send sends bytes to S3, and returns their ETag. Headers without a value are left out.
  async function send(f, url, blob, headers = {}) {
    const { signal } = f.stop;
    for (let attempt = 1; ; attempt++) {
      signal.throwIfAborted();
      let sent = 0;
      const now = (n) => { progress(f, n - sent); sent = n; };
      const request = new XMLHttpRequest();
      // Once a whole file has left, only the reply tells whether the object exists.
      const abort = () => { if (sent < f.file.size) request.abort(); };
      signal.addEventListener("abort", abort);
      const status = await new Promise((done) => {
        request.open("PUT", "." + url);
        for (const [name, value] of Object.entries(headers)) if (value) request.setRequestHeader(name, value);
        request.upload.onprogress = (e) => now(e.loaded);
        request.onloadend = () => done(request.status);
        request.send(blob);
      });
      signal.removeEventListener("abort", abort);
      if (status === 200) {
        now(blob.size);
        return request.getResponseHeader("ETag");
      }
      now(0);
      if (await wait(f, attempt, status)) continue;
      if (status === 413) throw new Error(tooLarge);
      let text = status && new DOMParser().parseFromString(request.responseText, "text/xml").querySelector("Message")?.textContent;
      if (/^Access Denied\.?$/.test(text)) text = "A policy does not allow s3:PutObject for this file.";
      throw refusal(text, status, headers["If-None-Match"]);
    }
  }

  function progress(f, bytes, before = false) {
    f.sent += bytes;
    if (!before) uploads.sent += bytes;
    if (bytes > 0) uploads.away = false;
    showSoon();
  }

  // ---- The list of uploads
  //
  // It is drawn five times a second. Its elements stay, so that they keep the focus and get clicks.

  const button = (text, onclick) => Object.assign(make("button", text), { onclick });
  const panel = {
    box: $("#uploads"), list: Object.assign(make("ul"), { tabIndex: 0 }), footer: make("footer"), summary: make("strong"),
    bar: Object.assign(make("progress"), { ariaLabel: "Uploaded" }),
    question: Object.assign(make("div"), { className: "question" }), asked: Object.assign(make("p"), { role: "alert" }),
    quota: make("small", "The uploaded parts count towards the quota until you retry or abort."),
    skip: button("Skip", () => decide([panel.file], "skip")),
    replace: button("Replace", () => decide([panel.file], "replace")),
    skipAll: button("Skip all", () => decide(uploads.files, "skip")),
    replaceAll: button("Replace all", () => decide(uploads.files, "replace")),
    cancel: button("Cancel", () => decide(uploads.files, "cancel")),
    again: button("Try again", () => enqueue(inState("failed"))),
    abort: button("Abort", () => Promise.all(inState("failed").map(discard)).then(finish)),
    close: button("Close", () => { panel.box.hidden = true; }),
  };

  // A page without the list, such as an error before the session is known, must not lose it.
  document.addEventListener("hx:load", () => {
    if (!panel.box || panel.box.isConnected) return;
    $("#uploads")?.remove();
    document.body.append(panel.box);
  });

  const size = (n) => {
    let unit = -1;
    for (; n >= 999.5 && unit < 5; unit++) n /= 1000;
    return unit < 0 ? n + " B" : n.toFixed(n < 99.95 ? 1 : 0) + " " + "kMGTPE"[unit] + "B";
  };

  const duration = (seconds) =>
    seconds < 90 ? Math.ceil(seconds) + " s" : seconds < 5400 ? Math.round(seconds / 60) + " min" : Math.round(seconds / 3600) + " h";

  function showSoon() {
    uploads.drawing ||= setTimeout(show, 200);
  }

  function show() {
    clearTimeout(uploads.drawing);
    uploads.drawing = 0;
    if (uploads.files.length === 0) return;
    const p = panel, going = unfinished(), bad = inState("failed"), asking = inState("asking");
    const several = uploads.files.filter(isOpen).length > 1, kept = !going && bad.some((f) => f.uploadId);
    if (!asking.includes(p.file)) p.file = asking[0]; // the question does not change under the pointer
    if (p.file) write(p.asked, `${p.file.bucket}/${p.file.key} already exists. Replace it?`);
    fill(p.question, p.asked, p.skip, p.replace, several && p.skipAll, several && p.replaceAll);
    fill(p.list, ...[...bad.slice(0, 20), ...inState("running").slice(0, 5)].map(item));
    write(p.summary, going ? showProgress() : outcome());
    write(p.cancel, several ? "Cancel all" : "Cancel");
    fill(p.footer, p.summary, going && p.cancel, !going && bad.length && p.again, kept && p.abort, !going && p.close);
    fill(p.box, p.list.firstChild && p.list, p.file && p.question, kept && p.quota, busy() && p.bar, p.footer);
    p.box.hidden = false;
  }

  // showProgress sets the bar, and says how far the uploads are.
  function showProgress() {
    const all = inState("waiting", "running", "asking", "done");
    const total = all.reduce((sum, f) => sum + f.file.size, 0), sent = all.reduce((sum, f) => sum + f.sent, 0);
    const rate = uploads.sent / (Date.now() - uploads.begun) * 1000;
    Object.assign(panel.bar, { max: total || 1, value: sent });
    if (!all.some(isOpen)) return "Finishing…";
    const text = `${inState("done").length} of ${all.length} ${all.length === 1 ? "file" : "files"}, `;
    if (!busy()) return text + "waiting for your answer";
    if (uploads.away) return text + "waiting for the server";
    return text + `${size(sent)} of ${size(total)}` + (rate > 0 ? `, ${duration((total - sent) / rate)} left` : "");
  }

  function outcome() {
    const done = inState("done");
    const others = ["skipped", "cancelled", "failed"].filter((s) => inState(s).length).map((s) => `${inState(s).length} ${s}`);
    if (others.length) return [`${done.length} uploaded`, ...others].join(", ");
    return done.length === 1 ? `${done[0].file.name} uploaded` : `${done.length} files uploaded`;
  }

  // item returns the line of a file.
  function item(f) {
    const line = f.line ??= {
      all: make("li"), name: make("span", f.key), note: make("small"),
      cancel: Object.assign(button("✕", () => decide([f], "cancel")), { className: "quiet", title: "Cancel", ariaLabel: "Cancel " + f.key }),
    };
    line.all.className = f.error ? "bad" : "";
    write(line.note, f.error || Math.floor(f.sent / (f.file.size || 1) * 100) + " %");
    fill(line.all, line.name, line.note, isOpen(f) && line.cancel);
    return line.all;
  }

  function write(el, text) {
    if (el.textContent !== text) el.textContent = text;
  }

  // fill gives an element these children, and leaves those in place that it already has.
  function fill(parent, ...wanted) {
    const children = wanted.filter(Boolean);
    for (const old of [...parent.children]) if (!children.includes(old)) old.remove();
    children.forEach((child, i) => { if (parent.children[i] !== child) parent.insertBefore(child, parent.children[i] ?? null); });
  }

  function make(tag, text = "", ...children) {
    const el = document.createElement(tag);
    el.append(...(text ? [text] : []), ...children.filter(Boolean));
    return el;
  }

  // finish shows the new files, if the user still looks at their folder.
  function finish() {
    show();
    const well = () => uploads.files.every((f) => f.state === "done");
    if (well()) setTimeout(() => { if (well()) panel.box.hidden = true; }, 6000);
    const rows = $("#rows[data-url]");
    if (rows) hx.reload(rows, rows.dataset.url);
  }

  addEventListener("beforeunload", (e) => { if (unfinished()) e.preventDefault(); });

  // To the browser, a link to a download leaves the page, unless the link says what it is.
  document.addEventListener("click", (e) => e.target.closest("a[hx-boost=false]")?.toggleAttribute("download", unfinished()));
})();
