/** @typedef {import('@rrmq/client').JobStatus<import('../pipeline.ts').Outcome>} Status */

const RECONNECT_MS = 1000;

// The document's ID is in the URL, so you can reload the page or send its link to an approver.
const id = new URLSearchParams(location.search).get('id');
const path = `/documents/${encodeURIComponent(id ?? '')}`;

/** @param {string} name */
const element = (name) => /** @type {HTMLElement} */ (document.getElementById(name));

/** @type {(text: string) => unknown} */
const parseJson = JSON.parse;

/** @param {string} message */
function showError(message) {
  element('error').textContent = message;
}

/**
 * @param {string} url
 * @param {unknown} body
 */
async function post(url, body) {
  const headers = { 'Content-Type': 'application/json' };
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) });
  const isJson = response.headers.get('Content-Type')?.includes('json');
  const reply = /** @type {{ id?: string, message?: string }} */ (
    isJson ? parseJson(await response.text()) : {}
  );
  if (!response.ok) throw new Error(reply.message ?? `The request failed: ${response.statusText}.`);
  return reply;
}

/**
 * @param {string} name
 * @param {(fields: FormData) => Promise<unknown>} submit
 */
function onSubmit(name, submit) {
  const form = /** @type {HTMLFormElement} */ (element(name));
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    showError('');
    submit(new FormData(form)).catch((/** @type {Error} */ error) => showError(error.message));
  });
}

/** @param {Status} status */
const isFinished = ({ state }) => ['completed', 'dead', 'removed'].includes(state);

/** @param {Status} status */
const needsApproval = (status) =>
  !isFinished(status) &&
  status.steps.some(({ name, state }) => name === 'approved' && state === 'pending');

/** @param {Status} status */
function describe(status) {
  if (status.result?.status === 'approved') return `Approved by ${status.result.by}`;
  if (status.result?.status === 'expired') return 'Not approved in time';
  if (isFinished(status)) return `Stopped: ${status.failure?.message}`;
  return needsApproval(status) ? 'Waiting for approval' : 'Processing';
}

/** @param {Status} status */
function render(status) {
  const summary = status.result?.status === 'approved' ? status.result.summary : status.progress;
  if (typeof summary === 'string') element('summary').textContent = summary;
  element('document').hidden = false;
  element('state').textContent = describe(status);
  element('approval').hidden = !needsApproval(status);
  const rows = status.steps.map(({ name, state }) => {
    const row = document.createElement('tr');
    row.insertCell().textContent = name;
    Object.assign(row.insertCell(), { textContent: state, className: state });
    return row;
  });
  element('steps').replaceChildren(...rows);
}

onSubmit('upload', async (fields) => {
  const file = /** @type {File} */ (fields.get('file'));
  const created = await post('/documents', {
    customer: fields.get('customer'),
    text: await file.text(),
  });
  location.search = `id=${created.id}`;
});

onSubmit('approval', (fields) => post(`${path}/approval`, { by: fields.get('by') }));

function listen() {
  const events = new EventSource(`${path}/events`);
  events.addEventListener('message', ({ data }) => {
    const status = /** @type {Status} */ (parseJson(String(data)));
    showError('');
    render(status);
    if (isFinished(status)) events.close();
  });
  events.addEventListener('error', () => {
    const isClosed = events.readyState === EventSource.CLOSED;
    if (isClosed && element('document').hidden)
      return showError('The document could not be loaded. Check the link and reload the page.');
    showError('Reconnecting…');
    // A browser gives up after an error response, such as a proxy's 502 while the server restarts.
    if (isClosed) setTimeout(listen, RECONNECT_MS);
  });
}

if (id !== null) listen();
