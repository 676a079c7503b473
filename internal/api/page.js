'use strict';
// The server renders the page. This script keeps asking whether it has changed, and turns the page grey while there
// is no answer. Each request is short, because all tabs share the browser's six connections to the daemon.
//
// The page and its icon are grey until this script has started. It runs before the body is drawn, so nobody sees that.
{
  // All times are in milliseconds.
  const tickInterval = 250;
  const pause = 500; // between an answer and the next request
  const maxSilence = 4e3; // A daemon that waits for frozen members may need 2.5 s for an answer.
  const requestTimeout = 5e3;
  const maxRenderingAge = 10e3; // The timeline and the length of an outage change without any news.
  const reloadTimeout = 15e3;

  const find = (selector) => document.querySelector(selector);

  // startStopwatch returns a function that tells how much time has passed. It reads both clocks, because the monotonic
  // clock may stand still while a laptop sleeps, and the wall clock may be set back.
  const startStopwatch = () => {
    const [wall, monotonic] = [Date.now(), performance.now()];
    return () => Math.max(Date.now() - wall, performance.now() - monotonic);
  };
  let sinceAnswer = startStopwatch(), sinceRendering = sinceAnswer, sinceAttempt = sinceAnswer, sinceReload = null;
  let request = null; // the AbortController of the request that is in progress

  const icon = find('link[rel=icon]'), greyIcon = icon.href;
  const showIcon = (url) => {
    if (icon.href !== url) icon.href = url;
  };

  const showTitle = (title) => {
    if (document.title !== title) find('#news').textContent = document.title = title;
  };

  const showLost = () => {
    const notice = find('#lost');
    if (!notice.hidden) return;
    notice.hidden = false;
    document.title = notice.textContent;
    showIcon(greyIcon);
    find('.headline').className = 'headline idle';
    Object.assign(find('.verdict'), { className: 'verdict mark idle', textContent: 'unknown' });
  };

  // The reader sets these attributes, by opening a fold or copying a command. The server knows nothing of them.
  const readersAttributes = ['open', 'data-feedback'];
  const keyOf = (node) => node.nodeName + (node.dataset?.key ?? '');

  // updateNode makes node look like fresh. It keeps every node that it can, and with it the focus and a selection.
  const updateNode = (node, fresh) => {
    if (node.isEqualNode(fresh)) return;
    if (node.nodeType !== Node.ELEMENT_NODE) {
      node.data = fresh.data;
      return;
    }
    for (const name of node.getAttributeNames()) {
      if (!fresh.hasAttribute(name) && !readersAttributes.includes(name)) node.removeAttribute(name);
    }
    for (const { name, value } of fresh.attributes) node.setAttribute(name, value);
    updateChildren(node, fresh);
  };

  const updateChildren = (parent, fresh) => {
    const unused = [...parent.childNodes];
    let last = null; // the child that was updated last
    for (const wanted of [...fresh.childNodes]) {
      // Text has no key, so it matches only in its place. Text from further on would put the elements between out of order.
      const next = last ? last.nextSibling : parent.firstChild;
      const i = unused.findIndex((child) => keyOf(child) === keyOf(wanted) && (child.dataset || child === next));
      const child = i < 0 ? wanted : unused.splice(i, 1)[0];
      updateNode(child, wanted);
      // A node that is moved loses its selection, so one that is somewhere behind the last child stays where it is.
      const inOrder = i >= 0 && (!last || last.compareDocumentPosition(child) & Node.DOCUMENT_POSITION_FOLLOWING);
      if (!inOrder) parent.insertBefore(child, next);
      last = child;
    }
    unused.forEach((child) => child.remove());
  };

  // copyCommand uses the selection where there is no navigator.clipboard, as over plain http. If that fails too, the
  // command stays selected for the reader to copy.
  const copyCommand = async (button) => {
    const code = button.previousElementSibling;
    let copied = true;
    try {
      await navigator.clipboard.writeText(code.textContent);
    } catch {
      getSelection().selectAllChildren(code);
      copied = document.execCommand('copy');
    }
    find('#news').textContent = button.dataset.feedback = copied ? 'Copied' : 'Selected';
    clearTimeout(button.feedbackTimer);
    button.feedbackTimer = setTimeout(() => delete button.dataset.feedback, 3e3);
  };

  const showPage = (page) => {
    // The present style and script may not match the page of another release.
    if (page.documentElement.dataset.release !== document.documentElement.dataset.release) {
      sinceReload = startStopwatch();
      showLost();
      location.reload();
      return;
    }
    for (const part of ['header', '#lost', 'main', 'footer']) {
      updateNode(find(part), page.querySelector(part));
    }
    showIcon(page.querySelector('link[rel=icon]').dataset.current);
    showTitle(page.title);
    sinceRendering = startStopwatch();
  };

  // refresh throws unless the daemon itself has answered in time. A proxy may send an error or a login page instead.
  const refresh = async (signal) => {
    const isCurrent = find('#lost').hidden && sinceRendering() < maxRenderingAge;
    const headers = isCurrent ? { 'If-None-Match': `W/"${find('main').dataset.state}"` } : {};
    const answer = await fetch(location.href, { cache: 'no-store', headers, signal });
    const page = new DOMParser().parseFromString(await answer.text(), 'text/html');
    if (sinceAttempt() > requestTimeout) throw new Error('the answer is from before a sleep');
    if (answer.status === 304) {
      if (find('#lost').hidden) find('#lost b').textContent = answer.headers.get('Buoy-Time');
    } else if (answer.ok && 'release' in page.documentElement.dataset) {
      showPage(page);
    } else {
      throw new Error('the answer is not a status page');
    }
    sinceAnswer = startStopwatch();
  };

  const startRequest = () => {
    request = new AbortController();
    sinceAttempt = startStopwatch();
    refresh(request.signal).catch(showLost).finally(() => {
      request = null;
      sinceAttempt = startStopwatch();
    });
  };

  const updateAges = () => {
    for (const age of document.querySelectorAll('[data-age]')) {
      const s = Number(age.dataset.age) + Math.floor(sinceRendering() / 1e3);
      const [hours, minutes] = [Math.floor(s / 3600), Math.floor(s / 60) % 60];
      const text = (hours ? hours + 'h' : '') + (s >= 60 ? minutes + 'm' : '') + (s % 60) + 's ago';
      if (age.textContent !== text) age.textContent = text;
    }
  };

  const tick = () => {
    if (sinceAnswer() > maxSilence) showLost();
    const isReloading = sinceReload && sinceReload() < reloadTimeout; // Another reload would cancel a slow one.
    if (request && sinceAttempt() > requestTimeout) request.abort();
    if (!request && !isReloading && sinceAttempt() >= pause) startRequest();
    updateAges();
  };

  const startTicking = () => {
    setInterval(tick, tickInterval);
    // A browser slows the timers of a hidden tab to one a minute, but not those of a worker.
    const source = new Blob([`setInterval(() => postMessage(0), ${tickInterval})`], { type: 'text/javascript' });
    try {
      new Worker(URL.createObjectURL(source)).onmessage = tick;
    } catch {
      // A proxy's policy forbids the worker. Some browsers throw then, and others give a worker that never runs.
    }
  };

  document.addEventListener('DOMContentLoaded', () => {
    startTicking();
    find('#unscripted').remove(); // A proxy's policy may block the style that hides it.
    document.addEventListener('click', ({ target }) => target.matches('.command button') && copyCommand(target));
    // No script runs in a page that the browser has frozen, or keeps for its back button.
    document.addEventListener('freeze', showLost);
    window.addEventListener('pagehide', showLost);
  });
  showIcon(icon.dataset.current);
  document.documentElement.classList.add('scripted'); // shows the colours and the buttons
}
