/** @typedef {import('@rrmq/client').OutputEvent<import('../chats.ts').ChatEvent> & { job: string }} Output */
/** @typedef {import('../chats.ts').Approval} Approval */

const RECONNECT_MS = 1000;
const OUTCOMES = { succeeded: 'succeeded', failed: 'failed', denied: 'was not allowed' };

// The chat's ID is in the URL, so you can reload the page or open it in a second tab.
const savedChat = new URLSearchParams(location.search).get('chat');
const chat = encodeURIComponent(savedChat ?? crypto.randomUUID());

let isFollowing = false;
/** @type {string | undefined} The job that accepted the latest message. */
let recipient;

/** @param {string} name */
const element = (name) => /** @type {HTMLElement} */ (document.getElementById(name));

/** @type {(text: string) => unknown} */
const parseJson = JSON.parse;

/** @param {string | Error} error */
function showError(error) {
  element('error').textContent = typeof error === 'string' ? error : error.message;
}

/**
 * @param {string} path
 * @param {unknown} body
 */
async function post(path, body) {
  showError('');
  const response = await fetch(`/chats/${chat}/${path}`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(body),
  });
  const isJson = response.headers.get('Content-Type')?.includes('json');
  const reply = /** @type {{ job?: string, message?: string }} */ (
    isJson ? parseJson(await response.text()) : {}
  );
  if (!response.ok) throw new Error(reply.message ?? `The request failed: ${response.statusText}.`);
  return reply;
}

/** @param {Output} output */
const findBubbles = ({ job, section }) =>
  document.querySelectorAll(`[data-job="${job}"][data-section="${section}"]`);

/**
 * @param {Output} output
 * @param {string} className
 */
function addBubble({ job, section }, className) {
  const bubble = Object.assign(document.createElement('p'), { className });
  Object.assign(bubble.dataset, { job, section });
  element('chat').append(bubble);
  return bubble;
}

/** @param {string} signal */
const createButtons = (signal) =>
  [true, false].map((isAllowed) => {
    const button = document.createElement('button');
    button.textContent = isAllowed ? 'Allow' : 'Deny';
    button.addEventListener('click', ({ detail }) => {
      // The second click of a double click could hit the next card, which has moved up.
      if (detail <= 1) post('approvals', { signal, isAllowed }).catch(showError);
    });
    return button;
  });

/** @param {Approval} approval */
function createCard({ signal, tool, input }) {
  const card = Object.assign(document.createElement('fieldset'), { id: signal });
  const legend = Object.assign(document.createElement('legend'), { textContent: `Allow ${tool}?` });
  const code = document.createElement('pre');
  code.textContent = JSON.stringify(input, undefined, 2);
  card.append(legend, ...(code.textContent === '{}' ? [] : [code]), ...createButtons(signal));
  return card;
}

/** @param {Approval[]} approvals All calls that wait for a decision. */
function showApprovals(approvals) {
  const cards = approvals.map((each) => document.getElementById(each.signal) ?? createCard(each));
  element('approvals').replaceChildren(...cards);
  element('form').scrollIntoView({ block: 'nearest' });
}

/** @param {Output} output */
function render(output) {
  const { value } = output;
  if (typeof value === 'string') {
    // All tokens from one run of a step have the same section.
    (findBubbles(output)[0] ?? addBubble(output, 'assistant')).append(value);
  } else {
    const text = 'text' in value ? value.text : `${value.tool} ${OUTCOMES[value.outcome]}.`;
    addBubble(output, value.kind).append(text);
  }
  element('form').scrollIntoView({ block: 'nearest' });
}

/** Shows the chat from the start. The server continues the stream when a job rolls over. */
function follow() {
  [isFollowing, recipient] = [true, undefined];
  element('chat').replaceChildren();
  listen('');
}

/** @param {string} after The ID of the last event that the page has received. */
function listen(after) {
  const events = new EventSource(`/chats/${chat}/output?after=${encodeURIComponent(after)}`);
  /** @param {MessageEvent} event */
  const parse = ({ data, lastEventId }) => {
    after = lastEventId;
    return /** @type {Output} */ (parseJson(String(data)));
  };
  events.addEventListener('output', (event) => render(parse(event)));
  events.addEventListener('approvals', ({ data }) => {
    showApprovals(/** @type {Approval[]} */ (parseJson(String(data))));
  });
  // A retry writes its reply again, so the partial reply must go.
  events.addEventListener('superseded', (event) => {
    for (const bubble of findBubbles(parse(event))) bubble.remove();
  });
  events.addEventListener('truncated', () => showError('Part of this conversation is missing.'));
  events.addEventListener('done', () => {
    events.close();
    showApprovals([]);
    isFollowing = false;
    // A message that arrived just as the conversation ended has started a new one.
    if (recipient && !document.querySelector(`[data-job="${recipient}"]`)) follow();
    else showError('This conversation has ended. Send a message to start a new one.');
  });
  events.addEventListener('error', () => {
    showError('Reconnecting…');
    // A browser gives up after an error response, such as a proxy's 502 while the server restarts.
    if (events.readyState === EventSource.CLOSED) setTimeout(() => listen(after), RECONNECT_MS);
  });
  events.addEventListener('open', () => showError(''));
}

async function send() {
  const input = /** @type {HTMLInputElement} */ (element('text'));
  const text = input.value;
  input.value = '';
  const { job } = await post('messages', { text }).catch((/** @type {Error} */ error) => {
    input.value ||= text;
    throw error;
  });
  history.replaceState(null, '', `?chat=${chat}`);
  if (isFollowing) recipient = job;
  else follow();
}

element('form').addEventListener('submit', (event) => {
  event.preventDefault();
  send().catch(showError);
});

if (savedChat !== null) follow();
