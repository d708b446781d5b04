// The script of the console handles dialogs, selections and uploads. Everything else is HTML and
// hx.js. Pages say with data attributes what their elements do, and this file listens for events on
// the document. So it also works for the parts of a page that hx.js inserts later.
"use strict";
(() => {
  const $ = (selector, within = document) => within.querySelector(selector);

  // All URLs are relative to <base>, whose own URL is relative too. Make it absolute, so that it
  // stays the same when hx.js changes the page's address.
  $("base").href = document.baseURI;

  // ---- Buttons, dialogs and forms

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
    else if (e.target.matches("dialog")) e.target.close(); // A click on the backdrop closes the dialog.
  });

  function skip(e) {
    e.preventDefault(); // The link "#main" is relative to <base>, so it would leave the current page.
    $("main").focus();
  }

  // Two warnings depend on what the browser finds at an address, which the server cannot know.
  // data-probe shows its warning if the guessed S3 endpoint is unreachable. data-shared-origin
  // shows its warning, and blocks the sign-in, if S3 answers at the console's own origin.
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
    $("[role=alert]", dialog)?.replaceChildren(); // Remove the error from the dialog's previous use.
    dialog.showModal();
  }

  // Each request names the user for whom the page was made. The server compares that user with the
  // session, because somebody may have signed in as another user in a second tab.
  const visitor = () => ({ "X-Visitor": $("[data-visitor]")?.dataset.visitor || "" });
  document.addEventListener("hx:request", (e) => Object.assign(e.detail.headers, visitor()));

  // alerts returns the element for error messages. If a dialog is open, that element is inside the
  // dialog, because the dialog would hide a message on the page.
  function alerts() {
    const dialog = $("dialog[open]");
    if (!dialog) return $("#alerts");
    if (!$("[role=alert]", dialog)) dialog.prepend(Object.assign(make("div"), { role: "alert" }));
    dialog.scrollTop = 0; // The message is at the top, and the dialog may be taller than the window.
    return $("[role=alert]", dialog);
  }
  document.addEventListener("hx:swap", (e) => {
    if (e.detail.target.id === "alerts") e.detail.target = alerts();
  });

  const unreachable = "The server cannot be reached. Try again.";
  document.addEventListener("hx:error", () => {
    alerts().replaceChildren(Object.assign(make("p", unreachable), { className: "problem" }));
  });

  // The overview page polls the server. When a poll succeeds, remove the error of an earlier poll.
  document.addEventListener("hx:load", (e) => {
    if (e.detail.part.id === "overview") $("#alerts .problem")?.remove();
  });

  // A page that deletes or moves objects sends requests until it is done. Abort its request when
  // the user goes elsewhere. Otherwise the next reply would bring that page back.
  document.addEventListener("hx:request", (e) => {
    const work = $("form[data-work]");
    if (work && e.detail.source !== work) hx.abort(work);
  });

  // After hx.js has replaced the page, move the focus to the new content, for users of keyboards
  // and screen readers.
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
      document.execCommand("copy"); // navigator.clipboard works only with HTTPS.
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

  // Forms that delete something ask for confirmation first. This listener captures the event, so
  // that it runs before the listener of hx.js.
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

  // askWhere opens the dialog for renaming or moving one key. Without a key, the dialog is for the
  // selected keys.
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

  // Trigger the Stop button as soon as it is pressed. Each step of the work replaces the page, and
  // a click would be lost if that happened between pressing and releasing.
  document.addEventListener("pointerdown", (e) => { if (e.button === 0) e.target.closest("#stop")?.click(); });

  // ---- Showing a bucket at an earlier time
  //
  // The input field has the browser's local time. The server gets that time with the UTC offset
  // that applied on the chosen day.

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
    for (;;) { // readEntries returns only a batch of the entries at a time.
      const some = await new Promise((done, failed) => reader.readEntries(done, failed));
      if (some.length === 0) return;
      for (const child of some) await walk(child, path + "/", files);
    }
  }

  // ---- Uploads
  //
  // Up to `parallel` requests run at once. A small file takes one upload request, and a large file
  // takes one for each part.

  // While the server is unreachable, each request is retried for about two minutes. After that, the
  // user can try again.
  //
  // The state of a file is "waiting", "running", or "asking" the user whether it may replace an
  // object. Its final state is "done", "skipped", "cancelled" or "failed".

  const parallel = 4, tries = 12;
  const uploads = { files: [], waiting: [], running: 0, begun: 0, sent: 0 };
  const inState = (...states) => uploads.files.filter((f) => states.includes(f.state));
  const isOpen = (f) => ["waiting", "running", "asking"].includes(f.state);
  const busy = () => uploads.running > 0 || uploads.waiting.length > 0;
  const unfinished = () => busy() || inState("asking").length > 0;

  function uploadAll(files, to) {
    enqueue(files.map(({ file, path }) => ({ file, bucket: to.bucket, key: to.prefix + path })));
  }

  // enqueue adds files to the queue. A file's field answer is "replace" or "skip" if the user has
  // already said what to do about an existing object.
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

  // next starts waiting work until `parallel` requests are running.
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

  // step wraps one piece of work on a file as a task for the queue. If the file was stopped, its
  // parts are discarded only after its last request has ended, because the upload's id may still be
  // on its way in a reply.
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

  // resume returns the task that continues a file after the user has chosen "replace". Parts that
  // the server already has are not sent again.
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

  // begin sends a small file at once. For a large file it starts a multipart upload, or continues
  // the one that localStorage remembers, and queues the missing parts.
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
    // Queue the parts at the front, so that a file which has begun finishes before new files start.
    else uploads.waiting.unshift(...f.numbers.map((n) => step(f, () => sendPart(f, n))));
  }

  // sendPart uploads part n. It fetches the signed URLs for up to 50 parts at a time.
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

  // discard aborts the multipart upload of a file, which deletes its parts.
  async function discard(f) {
    if (!f.uploadId) return;
    f.stop = new AbortController(); // A fresh signal lets this request be retried, although the file was stopped.
    try {
      await ask(f, "/abort", { uploadId: f.uploadId });
      localStorage.removeItem(f.memory);
      Object.assign(f, { uploadId: "", error: f.error && "Aborted. Its parts are deleted." });
    } catch (e) {
      Object.assign(f, { state: "failed", error: "Its parts could not be deleted. " + e.message });
    }
  }

  // wait sleeps before the next attempt of a request. It returns false if there should be no more
  // attempts: the server has refused the request, or has been unreachable for too long, or the file
  // was stopped. Status 0 means a broken connection.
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

  // refusal returns the error of a failed request. kept is true if the request had the condition
  // that it must not replace an existing object.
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

  // The gateway never answers 413, so that status must come from a proxy.
  const tooLarge = "A proxy in front of the console refuses requests of this size. In nginx, set client_max_body_size 0.";

  // send sends bytes to S3, and returns their ETag. Headers without a value are left out.
  async function send(f, url, blob, headers = {}) {
    const { signal } = f.stop;
    for (let attempt = 1; ; attempt++) {
      signal.throwIfAborted();
      let sent = 0;
      const now = (n) => { progress(f, n - sent); sent = n; };
      const request = new XMLHttpRequest();
      // Do not abort once the whole file has been sent. Only the reply can tell then whether the
      // object was stored.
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

  // progress adds bytes to a file's progress. before is true for parts from an earlier attempt,
  // which do not count for the transfer rate.
  function progress(f, bytes, before = false) {
    f.sent += bytes;
    if (!before) uploads.sent += bytes;
    if (bytes > 0) uploads.away = false;
    showSoon();
  }

  // ---- The list of uploads
  //
  // The list is redrawn up to five times a second. Its elements are reused, so that they keep the
  // focus and do not lose clicks.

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

  // Put the list of uploads back if a new page lacks it, as does an error page that is shown before
  // the session is known.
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
    // Keep asking about the same file until it has an answer, so that the question does not change
    // just before a click.
    if (!asking.includes(p.file)) p.file = asking[0];
    if (p.file) write(p.asked, `${p.file.bucket}/${p.file.key} already exists. Replace it?`);
    fill(p.question, p.asked, p.skip, p.replace, several && p.skipAll, several && p.replaceAll);
    fill(p.list, ...[...bad.slice(0, 20), ...inState("running").slice(0, 5)].map(item));
    write(p.summary, going ? showProgress() : outcome());
    write(p.cancel, several ? "Cancel all" : "Cancel");
    fill(p.footer, p.summary, going && p.cancel, !going && bad.length && p.again, kept && p.abort, !going && p.close);
    fill(p.box, p.list.firstChild && p.list, p.file && p.question, kept && p.quota, busy() && p.bar, p.footer);
    p.box.hidden = false;
  }

  // showProgress updates the progress bar, and returns a text that says how far the uploads are.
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

  // item returns the list item that shows a file's progress or error.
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

  // fill makes these elements the children of parent, and skips falsy values. Children that are
  // already there stay in place.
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

  // finish shows the outcome, and reloads the folder on the page so that the new files appear. If
  // all uploads have succeeded, it hides the list a few seconds later.
  function finish() {
    show();
    const well = () => uploads.files.every((f) => f.state === "done");
    if (well()) setTimeout(() => { if (well()) panel.box.hidden = true; }, 6000);
    const rows = $("#rows[data-url]");
    if (rows) hx.reload(rows, rows.dataset.url);
  }

  addEventListener("beforeunload", (e) => { if (unfinished()) e.preventDefault(); });

  // The browser treats a click on a download link as leaving the page, and would warn about
  // unfinished uploads. The attribute download tells it that the page stays.
  document.addEventListener("click", (e) => e.target.closest("a[hx-boost=false]")?.toggleAttribute("download", unfinished()));
})();
