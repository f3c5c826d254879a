/** @typedef {import('@rrmq/client').OutputEvent<import('../agent.ts').ChatEvent>} Output */

// The chat's ID is in the URL, so you can reload the page or open it in a second tab.
const savedChat = new URLSearchParams(location.search).get('chat');
const chat = encodeURIComponent(savedChat ?? crypto.randomUUID());

/** @type {EventSource | undefined} */
let events;
/** @type {string | undefined} */
let followedJob;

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

/** @param {number} section */
const findBubbles = (section) => document.querySelectorAll(`[data-section="${section}"]`);

/**
 * @param {number} section
 * @param {string} className
 */
function addBubble(section, className) {
  const bubble = Object.assign(document.createElement('p'), { className });
  bubble.dataset['section'] = String(section);
  element('chat').append(bubble);
  return bubble;
}

/** @param {number} call */
const createButtons = (call) =>
  [true, false].map((isAllowed) => {
    const button = document.createElement('button');
    button.textContent = isAllowed ? 'Allow' : 'Deny';
    button.addEventListener('click', () => {
      post('approvals', { call, isAllowed }).catch(showError);
    });
    return button;
  });

/** @param {Output} output */
function render({ value, section }) {
  if (typeof value === 'string') {
    // All tokens from one run of a step have the same section.
    (findBubbles(section)[0] ?? addBubble(section, 'assistant')).append(value);
  } else {
    const buttons = value.kind === 'approval' ? createButtons(value.call) : [];
    addBubble(section, value.kind).append(value.text, ...buttons);
  }
  element('form').scrollIntoView({ block: 'nearest' });
}

/** Shows the output of the chat's newest job from the start. */
function follow() {
  events?.close();
  element('chat').replaceChildren();
  events = new EventSource(`/chats/${chat}/output`);
  /** @param {MessageEvent} event */
  const parse = ({ data }) => /** @type {Output} */ (parseJson(String(data)));
  events.addEventListener('output', (event) => render(parse(event)));
  // A retry writes its reply again, so the partial reply must go.
  events.addEventListener('superseded', (event) => {
    for (const bubble of findBubbles(parse(event).section)) bubble.remove();
  });
  events.addEventListener('truncated', () => showError('Part of this conversation is missing.'));
  events.addEventListener('done', () => {
    events?.close();
    showError('This conversation has ended. Send a message to start a new one.');
  });
  events.addEventListener('error', () => showError('Reconnecting…'));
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
  if (job !== followedJob) follow();
  followedJob = job;
}

element('form').addEventListener('submit', (event) => {
  event.preventDefault();
  send().catch(showError);
});

if (savedChat !== null) follow();
