// This script loads pages and parts of pages without leaving the document, so that uploads continue
// while the user navigates. Its attributes and headers have the same names as in the library htmx.
//
//   hx-boost         on the body: links and forms replace the body. "false" on one of them opts out
//   hx-get, hx-post  the URL that an element requests. A POST has the fields of the element's form
//   hx-trigger       when to send the request: "load", "revealed", "every 2s" or "input delay:250ms".
//                    Without it, a click or a submit sends the request
//   hx-target        which element gets the reply; without it, the element itself
//   hx-swap          "outerHTML" replaces the target; otherwise the reply becomes its content
//   hx-push-url      "true" puts the URL of the reply into the address bar
//   hx-vals, hx-headers   more fields and headers, as JSON
//   hx-preserve      keeps an element, which needs an id, when the page is replaced
//
// Each request has the header HX-Request. A request for a whole page also has HX-Boosted or
// HX-History-Restore-Request. A reply can change its target with HX-Retarget and HX-Reswap, and
// keep the address bar unchanged with HX-Push-Url: false. Replies of any status are shown, except
// for 204.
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

  // send sends a request and shows its reply. It first aborts the previous request of the same
  // source.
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
    // Scroll to the top of a new page. After a form that leads back to its own page, keep the
    // scroll position.
    if (push && target === document.body && (!body || reply.url !== location.href)) scrollTo(0, 0);
    if (push && reply.headers.get("HX-Push-Url") !== "false" && reply.url !== location.href) history.pushState(null, "", reply.url);
    const isHTML = reply.headers.get("Content-Type")?.startsWith("text/html");
    show(emit("swap", { target }).target, outer, isHTML ? text : escaped(text));
    const anchor = push && new URL(url, document.baseURI).hash; // reply.url lacks the fragment.
    if (anchor) document.getElementById(anchor.slice(1))?.scrollIntoView();
  }

  // visit loads a URL and replaces the page with it. All links share one source, so a click aborts
  // the request of the previous click.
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
    const template = document.createElement("template"); // Only a template can parse table rows without their table.
    template.innerHTML = html;
    return [...document.importNode(template.content, true).childNodes];
  }

  // pageOf parses a whole page. It copies the page's title and the attributes of its body to the
  // document, and returns the body's content.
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

  // start announces a newly inserted part of the page, and sets up the triggers of its elements.
  function start(part) {
    emit("load", { part });
    for (const el of [part, ...part.querySelectorAll("[hx-trigger]")]) {
      if (el.getAttribute("hx-trigger") === "load") ask(el);
      if (el.getAttribute("hx-trigger") === "revealed") revealed.observe(el);
      const every = /^every (\d+)s$/.exec(el.getAttribute("hx-trigger"));
      if (every) repeat(el, every[1] * 1000);
    }
  }

  // repeat polls for an element until it has left the page. It skips a poll while the last one is
  // running, the tab is hidden, or the user has selected text.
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
    if (running.has(form)) return; // Ignore a double click, which could create two access keys, for example.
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
