'use strict';
// The server renders the page. This script fetches it again when /events sends another state than the one
// shown, and updates the ages in between.
{
  const timeout = 15e3; // three times the server's aliveInterval
  const find = (selector) => document.querySelector(selector);
  let events, retry, lastEvent, refreshed = Date.now(), refreshing = Promise.resolve();

  const showAlive = () => {
    lastEvent = Date.now();
    find('#lost').hidden = true;
  };

  const showLost = () => {
    events.close();
    find('#lost b').textContent = new Date(lastEvent).toLocaleTimeString();
    find('#lost').hidden = false;
    document.title = find('#lost').textContent;
    find('main').dataset.state = ''; // refresh at the next event in any case
    clearTimeout(retry);
    retry = setTimeout(listen, 2e3);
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

  const refresh = async () => {
    const answer = await fetch(location.href, { signal: AbortSignal.timeout(timeout) });
    const page = new DOMParser().parseFromString(await answer.text(), 'text/html');
    // The present style and script may not match the page of another release.
    if (page.documentElement.dataset.release !== document.documentElement.dataset.release) return location.reload();
    updateNode(find('main'), page.querySelector('main'));
    find('link[rel=icon]').href = page.querySelector('link[rel=icon]').href;
    refreshed = Date.now();
    if (document.title !== page.title) find('#news').textContent = document.title = page.title;
  };

  const listen = () => {
    events = new EventSource('events');
    events.onerror = showLost;
    events.addEventListener('alive', showAlive);
    events.onmessage = (event) => {
      showAlive();
      if (event.lastEventId !== find('main').dataset.state) refreshing = refreshing.then(refresh).catch(showLost);
    };
  };

  const updateAges = () => {
    for (const age of document.querySelectorAll('[data-age]')) {
      const s = Number(age.dataset.age) + Math.floor((Date.now() - refreshed) / 1e3);
      const [hours, minutes] = [Math.floor(s / 3600), Math.floor(s / 60) % 60];
      age.textContent = (hours ? hours + 'h' : '') + (s >= 60 ? minutes + 'm' : '') + (s % 60) + 's ago';
    }
    if (events.readyState === EventSource.OPEN && Date.now() - refreshed > 60e3) { // for the times without seconds
      refreshed = Date.now();
      refreshing = refreshing.then(refresh).catch(showLost);
    }
    if (events.readyState !== EventSource.CLOSED && Date.now() - lastEvent > timeout) showLost();
  };

  document.documentElement.classList.add('scripted'); // shows the buttons
  document.addEventListener('click', ({ target }) => target.matches('.command button') && copyCommand(target));
  showAlive();
  listen();
  setInterval(updateAges, 1e3);
}
