// Loads pages and parts of pages without leaving the document, so that uploads go on while the
// user looks around. Attributes and headers have the names that the library htmx made common.
//
//   hx-boost         on the body: links and forms replace the body. "false" on one of them opts out
//   hx-get, hx-post  the URL that an element asks. A POST has the fields of the element's form
//   hx-trigger       when: "load", "revealed", "every 2s" or "input delay:250ms"; else at a click or a submit
//   hx-target        which element gets the reply; without it, the element itself
//   hx-swap          "outerHTML" replaces the target; otherwise the reply becomes its content
//   hx-push-url      "true" puts the URL of the reply into the address bar
//   hx-vals, hx-headers   more fields and headers, as JSON
//   hx-preserve      an element with an id that outlives a change of the page
//
// Requests have HX-Request, and HX-Boosted or HX-History-Restore-Request if they want a whole page.
// A reply can change its target with HX-Retarget and HX-Reswap, and keep the address with
// HX-Push-Url: false. Replies of any status are shown, except for 204.
//
// Events on the document: hx:request {source, headers} before a request, hx:swap {target} before a
// reply is shown (listeners may change both), hx:load {part} afterwards, hx:error and hx:abort.
"use strict";
const hx = (() => {
  const emit = (name, detail) => (document.dispatchEvent(new CustomEvent("hx:" + name, { detail })), detail);
  const json = (el, attribute) => JSON.parse(el.getAttribute(attribute) || "{}");

  // ---- Requests

  const running = new WeakMap(); // an AbortController for each element that waits for a reply
  const abort = (source) => running.get(source)?.abort();

  // send shows the reply to a request. It ends the previous request of the same source.
  async function send({ source, url, body, headers, target, outer, push }) {
    abort(source);
    const control = new AbortController();
    running.set(source, control);
    headers = emit("request", { source, headers: { "HX-Request": "true", ...headers } }).headers;
    let reply, text;
    try {
      reply = await fetch(url, { method: body ? "POST" : "GET", body, headers, mode: "same-origin", signal: control.signal });
      text = await reply.text();
    } catch {
      return void emit(control.signal.aborted ? "abort" : "error");
    } finally {
      if (running.get(source) === control) running.delete(source);
    }
    if (reply.headers.has("HX-Retarget")) target = document.querySelector(reply.headers.get("HX-Retarget"));
    if (reply.headers.has("HX-Reswap")) outer = reply.headers.get("HX-Reswap") === "outerHTML";
    if (reply.status === 204 || !target?.isConnected) return;
    // Another page begins at its top. A form that leads back to its own page keeps its place.
    if (push && target === document.body && (!body || reply.url !== location.href)) scrollTo(0, 0);
    if (push && reply.headers.get("HX-Push-Url") !== "false" && reply.url !== location.href) history.pushState(null, "", reply.url);
    const isHTML = reply.headers.get("Content-Type")?.startsWith("text/html");
    show(emit("swap", { target }).target, outer, isHTML ? text : escaped(text));
    const anchor = push && new URL(url, document.baseURI).hash; // fetch drops it
    if (anchor) document.getElementById(anchor.slice(1))?.scrollIntoView();
  }

  // visit replaces the page. All links have one source, so the last click wins.
  function visit(url, { source = document, body, headers = { "HX-Boosted": "true" }, push = true } = {}) {
    send({ source, url, body, headers, target: document.body, push });
  }

  // ask sends the request of an element with hx-get or hx-post.
  function ask(source, submitter) {
    const post = source.getAttribute("hx-post");
    const url = new URL(post ?? source.getAttribute("hx-get"), document.baseURI);
    const fields = post ? new URLSearchParams(new FormData(source.closest("form"), submitter)) : url.searchParams;
    if (!post && source.matches("input")) fields.set(source.name, source.value);
    for (const [name, value] of Object.entries(json(source, "hx-vals"))) fields.set(name, value);
    const selector = source.getAttribute("hx-target");
    send({
      source, url, body: post ? fields : undefined, headers: json(source, "hx-headers"),
      target: selector ? document.querySelector(selector) : source,
      outer: source.getAttribute("hx-swap") === "outerHTML", push: source.getAttribute("hx-push-url") === "true",
    });
  }

  // ---- Showing replies

  const escaped = (text) => Object.assign(document.createElement("p"), { textContent: text }).outerHTML;

  function show(target, outer, html) {
    const focused = document.activeElement?.id;
    const nodes = target === document.body ? pageOf(html) : partOf(html);
    if (outer) target.replaceWith(...nodes);
    else target.replaceChildren(...nodes);
    const parts = target === document.body ? [target] : nodes.filter((node) => node instanceof Element);
    if (focused && document.activeElement === document.body) document.getElementById(focused)?.focus({ preventScroll: true });
    for (const part of parts) part.querySelector("[autofocus]")?.focus();
    parts.forEach(start);
  }

  function partOf(html) {
    const template = document.createElement("template"); // it takes rows without their table
    template.innerHTML = html;
    return [...document.importNode(template.content, true).childNodes];
  }

  // pageOf takes over the title of a page and the attributes of its body, and returns its content.
  function pageOf(html) {
    const page = new DOMParser().parseFromString(html, "text/html");
    document.title = page.title || document.title;
    for (const name of document.body.getAttributeNames()) document.body.removeAttribute(name);
    for (const { name, value } of page.body.attributes) document.body.setAttribute(name, value);
    const body = document.importNode(page.body, true);
    for (const fresh of body.querySelectorAll("[hx-preserve]")) fresh.replaceWith(document.getElementById(fresh.id) ?? fresh);
    return [...body.childNodes];
  }

  // ---- Triggers

  const revealed = new IntersectionObserver((entries) => {
    for (const { target } of entries.filter((entry) => entry.isIntersecting)) {
      revealed.unobserve(target);
      ask(target);
    }
  });

  function start(part) {
    emit("load", { part });
    for (const el of [part, ...part.querySelectorAll("[hx-trigger]")]) {
      if (el.getAttribute("hx-trigger") === "load") ask(el);
      if (el.getAttribute("hx-trigger") === "revealed") revealed.observe(el);
      const every = /^every (\d+)s$/.exec(el.getAttribute("hx-trigger"));
      if (every) repeat(el, every[1] * 1000);
    }
  }

  // repeat asks until the element has left the page. It rests while nobody looks, or selects text.
  function repeat(el, delay) {
    const timer = setInterval(() => {
      if (!el.isConnected) clearInterval(timer);
      else if (!running.has(el) && !document.hidden && getSelection().type !== "Range") ask(el);
    }, delay);
  }
  document.addEventListener("DOMContentLoaded", () => start(document.body));

  const boosted = (el) => el.closest("[hx-boost]")?.getAttribute("hx-boost") === "true";

  document.addEventListener("click", (e) => {
    const button = e.target.closest("button[hx-get]"), link = e.target.closest("a[href]");
    if (button) return ask(button);
    if (!link || !boosted(link) || link.target || link.origin !== location.origin) return;
    if (link.getAttribute("href").startsWith("#") || e.ctrlKey || e.metaKey || e.shiftKey || e.altKey) return;
    e.preventDefault();
    visit(link.href);
  });

  document.addEventListener("submit", (e) => {
    const form = e.target;
    if (!form.hasAttribute("hx-post") && !boosted(form)) return;
    e.preventDefault();
    if (running.has(form)) return; // a double click must not create two keys
    if (form.hasAttribute("hx-post")) return ask(form, e.submitter);
    const url = new URL(form.getAttribute("action") || location.href, document.baseURI);
    const fields = new URLSearchParams(new FormData(form, e.submitter));
    if (form.getAttribute("method") === "post") return visit(url, { source: form, body: fields });
    url.search = fields;
    visit(url);
  });

  const typing = new WeakMap(); // a timer for each field
  document.addEventListener("input", ({ target: field }) => {
    const delay = /^input delay:(\d+)ms$/.exec(field.getAttribute("hx-trigger"));
    if (!delay) return;
    clearTimeout(typing.get(field));
    typing.set(field, setTimeout(() => field.isConnected && ask(field), Number(delay[1])));
  });

  addEventListener("popstate", () => visit(location.href, { headers: { "HX-History-Restore-Request": "true" }, push: false }));

  return { abort, visit, reload: (target, url) => send({ source: target, url, target }) };
})();
