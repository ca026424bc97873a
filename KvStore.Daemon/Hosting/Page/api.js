// The requests of the page. The token's secret is in this module's memory, and nowhere else.
import { fromArray, fromField, toArray, toUrl } from './bytes.js';

// A wait is short, because only its answer tells a quiet key from a frozen node.
const waitSeconds = 2;
const timeoutMs = 60_000;
const pageSize = 100;
const locatedEntries = 10_000;
const searchMs = 3000;
const changesBytes = 128 * 2 ** 20;

let secret = null;

export const useSecret = value => { secret = value; };

/** Without a secret, the page may still have an identity, such as the token `anybody`. */
export const hasSecret = () => secret !== null;

/**
 * Receives `unauthorized` when a request needs a secret, or its token is revoked or has expired.
 * Receives `written` after each write of this page, whatever its outcome.
 */
export const events = new EventTarget();

/** The status is 0 if there was no answer. */
export class ApiError extends Error {
  constructor(status, message, key = null) {
    super(message);
    this.status = status;
    this.key = key;
  }
}

export const sentence = text => text.trim().replace(/^[a-z](?=[a-z]* )/, letter => letter.toUpperCase()).replace(/([^.])$/, '$1.');

const errorOf = (response, body) => {
  if (response.status === 401) return new ApiError(401, 'You are not signed in.');
  try {
    const { message, advice, key } = JSON.parse(new TextDecoder().decode(body));

    // The user of a page cannot follow advice on how to form a request.
    const parts = [message, !/header|parameter|Idempotency-Key/.test(advice) && advice];
    const text = parts.filter(Boolean).map(sentence).join(' ') || `HTTP status ${response.status}.`;
    return new ApiError(response.status, text, key && fromField(key));
  } catch {
    return new ApiError(response.status, `HTTP status ${response.status}.`);
  }
};

/**
 * Returns the whole answer if its status is 2xx or among `expected`. Otherwise throws an ApiError, or the reason of
 * the signal. `limitMs` is how long the node may be silent, so a large value may take longer on a slow link.
 */
const request = async (path, parameters, { headers = {}, expected = [], signal, limitMs = timeoutMs, ...options } = {}) => {
  const query = Object.entries(parameters).filter(([, value]) => value).map(([name, value]) => `${name}=${toUrl(value)}`).join('&');
  const [sent, silence] = [secret, new AbortController()];
  let response, body, timer;
  const listen = () => {
    clearTimeout(timer);
    timer = setTimeout(() => silence.abort(), limitMs);
  };
  try {
    listen();
    response = await fetch(query ? `${path}?${query}` : path, {
      ...options,
      headers: { ...headers, 'Kvd-Manual': 'true', ...sent && { Authorization: `Bearer ${sent}` } },
      signal: AbortSignal.any([signal ?? [], silence.signal].flat()),
      cache: 'no-store',
      redirect: 'error',
    });
    const chunks = new TransformStream({ transform: (chunk, output) => (listen(), output.enqueue(chunk)) });
    body = await new Response(response.body?.pipeThrough(chunks)).arrayBuffer();
  } catch {
    signal?.throwIfAborted();
    throw new ApiError(0, 'The node does not answer.');
  } finally {
    clearTimeout(timer);
  }
  signal?.throwIfAborted();
  if (response.ok || expected.includes(response.status)) return { status: response.status, headers: response.headers, body };
  if (response.status === 401 && sent === secret && path !== 'v1/whoami') events.dispatchEvent(new Event('unauthorized'));
  throw errorOf(response, body);
};

const documentsOf = ({ body }) => new TextDecoder().decode(body).split('\n').filter(Boolean).map(line => JSON.parse(line));

// A proxy that compresses an answer marks its ETag as weak, or appends the encoding.
const tagOf = ({ headers }) => headers.get('ETag')?.replace(/^W\/|-+[a-z]+(?="$)/g, '');

/** Null on a port without the API. */
export const whoami = async () => {
  const answer = await request('v1/whoami', {}, { expected: [404], limitMs: 10_000 });
  if (answer.status === 404) return null;
  const [identity] = documentsOf(answer);
  const writePrefixes = identity.prefixes.map(fromField);
  const readPrefixes = identity.read_prefixes.map(fromField);
  return { ...identity, writePrefixes, prefixes: [...writePrefixes, ...readPrefixes] };
};

export const overview = async signal => documentsOf(await request('status.json', {}, { signal, limitMs: 5000 }))[0];

/** With the `tag` of an earlier result, waits for a change, and returns null if there was none. */
const readChanged = async (path, parameters, { tag, read = 'quorum', ...options }, expected = []) => {
  const answer = await request(
    path, { ...parameters, read, wait: tag && `${waitSeconds}s` },
    { headers: tag ? { 'If-None-Match': tag } : {}, expected: [304, ...expected], ...options });
  return answer.status === 304 ? null : answer;
};

/** One page of the keys and folders directly under a prefix. Its `place` has a `cursor`, a `start`, or neither. */
export const list = async (prefix, place, options, limit = pageSize) => {
  const parameters = { prefix, ...place, delimiter: '/', keys_only: 'true', limit: `${limit}` };
  const answer = await readChanged('v1/keys', parameters, options);
  return answer && {
    tag: tagOf(answer),
    next: answer.headers.get('Kvd-Cursor'),
    entries: documentsOf(answer).map(line => ({ ...line, key: fromField(line.prefix ?? line.key), isFolder: 'prefix' in line })),
  };
};

/** The places of the pages up to the one that has a key. Null if the key is too far down to count the pages. */
export const locate = async (prefix, key, signal) => {
  const { entries, next } = await list(prefix, {}, { signal }, locatedEntries);
  if (next && !(entries.at(-1)?.key >= key)) return null;
  const firsts = entries.filter((entry, index) => index > 0 && index % pageSize === 0 && entry.key <= key);
  return [{}, ...firsts.map(entry => ({ start: entry.key }))];
};

/** The value of an absent key is null. The key is a parameter, because a browser would normalise a path such as "..". */
export const get = async (key, options = {}) => {
  const answer = await readChanged('v1/keys/', { key }, options, [404]);
  if (!answer) return null;
  if (answer.status === 404) return { key, tag: '"absent"', value: null };
  const { headers, body } = answer;
  return { key, tag: tagOf(answer), value: fromArray(new Uint8Array(body)), expiresAt: headers.get('Kvd-Expires-At'), lease: headers.get('Kvd-Lease') };
};

/** Follows the cursors until it has something to show, but not for ever: a search may find nothing among millions of keys. */
const collect = async (path, parameters, cursor, { signal, limitMs }) => {
  const entries = [];
  const endsAt = performance.now() + searchMs;
  do {
    const answer = await request(path, { ...parameters, keys_only: 'true', cursor }, { signal, limitMs });
    entries.push(...documentsOf(answer).map(line => ({ ...line, key: fromField(line.key) })));
    cursor = answer.headers.get('Kvd-Cursor');
  } while (cursor && entries.length < pageSize && performance.now() < endsAt);
  return { entries, next: cursor };
};

/** One page of the keys under a prefix whose names contain a text. */
export const search = (prefix, contains, { cursor }, options) =>
  collect('v1/keys', { prefix, contains, read: options.read ?? 'quorum', limit: `${pageSize}` }, cursor, options);

/** One page of the deleted keys under a prefix. */
export const deleted = (prefix, { cursor }, options) =>
  collect('v1/history', { prefix, deleted: 'true' }, cursor, options);

/** The lines of a history have no larger value than this. Only a plan has. */
export const listedBytes = 256 * 2 ** 10;

/**
 * The `changes` of a key, newest first, and the size of the `largest` value that its history would keep now.
 * Null if no history is kept for the key.
 */
export const history = async (key, { hasValues, signal, limitMs }) => {
  const parameters = { key, keys_only: !hasValues && 'true' };
  const answer = await request('v1/history/', parameters, { expected: [404], signal, limitMs });
  return answer.status === 404 ? null : {
    changes: documentsOf(answer).map(line => ({ ...line, value: line.value && fromField(line.value) })),
    largest: Number(answer.headers.get('Kvd-Largest-Value') ?? listedBytes),
  };
};

/** The recorded changes under a prefix that belong to no command, without their values. */
export const otherChanges = async (prefix, signal) => {
  const lines = [];
  let [cursor, bytes] = [null, 0];
  do {
    const answer = await request('v1/history', { prefix, cursor, keys_only: 'true' }, { signal });
    bytes += answer.body.byteLength;
    if (bytes > changesBytes) throw new ApiError(413, 'These changes are too large for a browser. Open a smaller folder, or use kvctl undo.');
    for (const line of documentsOf(answer)) if (!line.change_id && line.change !== 'baseline') lines.push({ ...line, key: fromField(line.key) });
    cursor = answer.headers.get('Kvd-Cursor');
  } while (cursor);
  return lines;
};

/** The manual commands under a prefix, newest first. */
export const commands = async (prefix, signal) => documentsOf(await request('v1/commands', { prefix }, { signal }));

/** The node's plan for an undo or a rollback. `batches` is a list of lists of steps. */
export const plan = async (parameters, signal) => {
  const [found] = documentsOf(await request('v1/undo', { ...parameters, timeout: '30s' }, { signal }));
  const decode = ({ key, value, current_value: current, ...rest }) =>
    ({ ...rest, key: fromField(key), value: value && fromField(value), current: current && fromField(current) });
  return { ...found, batches: found.batches.map(batch => batch.steps.map(decode)) };
};

/** The last write, while its outcome is unknown. */
let unsettled = null;

/** An equal write after this call is a new one. It must not get the outcome of the last. */
export const forgetWrite = () => { unsettled = null; };

/** Only an answer of the node itself proves that a write had no effect. */
const provesNothing = error => [0, 500, 502, 504].includes(error.status);

/** `crypto.randomUUID` exists only with HTTPS and on loopback. */
const newUuid = () => 'xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx'
  .replaceAll('x', () => (crypto.getRandomValues(new Uint8Array(1))[0] % 16).toString(16));

/**
 * The repeat of a write whose answer was lost has the same idempotency key. So it gets the first outcome, and not a
 * conflict with itself. The browser, too, repeats a request if its connection breaks.
 */
const write = async (method, path, parameters, headers, body = '') => {
  const head = JSON.stringify([method, path, parameters, headers]);
  const attempt = unsettled?.head === head && unsettled.body === body ? unsettled : { head, body, id: newUuid() };
  const seconds = 5 + Math.floor(body.length / 2 ** 19);
  try {
    await request(path, { ...parameters, timeout: `${seconds}s` }, {
      method,
      body: new Blob([toArray(body)]),
      headers: { ...headers, 'Idempotency-Key': attempt.id },
      limitMs: seconds * 3000,
    });
    unsettled = null;
  } catch (error) {
    if (provesNothing(error)) unsettled = attempt;
    else if (error.status === 412) unsettled = null;

    // A refusal of the repeat says nothing about the first attempt.
    error.isUnsettled = unsettled === attempt;
    throw error;
  } finally {
    events.dispatchEvent(new Event('written'));
  }
};

/** The message for a failed write. */
export const describeFailedWrite = error => !error.isUnsettled ? error.message
  : `${error.message} The change may have been applied or not. It is safe to try again.`;

/** Applies only if the record is still `base`. */
const writeKey = (method, base, parameters, value) => write(method, 'v1/keys/', { key: base.key, ...parameters },
  base.value === null ? { 'If-None-Match': '*' } : { 'If-Match': base.tag }, value);

export const put = (base, value, parameters) => writeKey('PUT', base, parameters, value);

export const remove = base => writeKey('DELETE', base, {});

const operationOf = ({ key, value, expires_at, if_version }) => ({
  key: { base64: btoa(key) },
  ...value === null ? { op: 'delete' } : { op: 'put', value: { base64: btoa(value) } },
  ...expires_at && { expires_at },
  ...if_version ? { if_version } : { if_absent: true },
});

/** Writes steps of a plan atomically. */
export const writeSteps = (change, steps) =>
  write('POST', 'v1/batch', {}, change ? { 'Kvd-Change': change } : {}, JSON.stringify(steps.map(operationOf)));

export const activity = async signal => documentsOf(await request('v1/activity', {}, { signal, limitMs: 5000 }))[0];

export const services = async (prefix, signal) =>
  documentsOf(await request('v1/services', { prefix }, { signal, limitMs: 12_000 }))[0];

/** The count of many millions of keys may take minutes. */
export const sizes = async (prefix, signal) => documentsOf(await request('v1/sizes', { prefix }, { signal, limitMs: 10 * timeoutMs }))[0];

export const leases = async (prefix, signal) => documentsOf(await request('v1/leases', { prefix }, { signal }));
