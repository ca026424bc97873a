// The requests of the page. The token's secret is in this module's memory, and nowhere else.
import { fromArray, fromField, toArray, toUrl } from './bytes.js';

const waitSeconds = 25;
const timeoutMs = 60_000;
const pageSize = 100;
const searchMs = 3000;
const changesBytes = 128 * 2 ** 20;

let secret = null;

export const useSecret = value => { secret = value; };

/** Without a secret, the page may still have an identity, such as the token `anybody`. */
export const hasSecret = () => secret !== null;

/** Receives `unauthorized` when a request needs a secret, or a node refuses it because its token is revoked or has expired. */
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
  try {
    const { message, advice, key } = JSON.parse(new TextDecoder().decode(body));
    const text = [message, advice].filter(Boolean).map(sentence).join(' ') || `HTTP status ${response.status}.`;
    return new ApiError(response.status, text, key && fromField(key));
  } catch {
    return new ApiError(response.status, `HTTP status ${response.status}.`);
  }
};

/** Returns the whole answer if its status is 2xx or among `expected`. Otherwise throws an ApiError, or the reason of the signal. */
const request = async (path, parameters, { headers = {}, expected = [], signal, limitMs = timeoutMs, ...options } = {}) => {
  const query = Object.entries(parameters).filter(([, value]) => value).map(([name, value]) => `${name}=${toUrl(value)}`).join('&');
  const sent = secret;
  let response, body;
  try {
    response = await fetch(query ? `${path}?${query}` : path, {
      ...options,
      headers: { ...headers, 'Kvd-Manual': 'true', ...sent && { Authorization: `Bearer ${sent}` } },
      signal: AbortSignal.any([signal ?? [], AbortSignal.timeout(limitMs)].flat()),
      cache: 'no-store',
      redirect: 'error',
    });
    body = await response.arrayBuffer();
  } catch {
    signal?.throwIfAborted();
    throw new ApiError(0, 'The node does not answer.');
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
  // Behind a load balancer, an older node may answer.
  const readPrefixes = (identity.read_prefixes ?? []).map(fromField);
  return { ...identity, writePrefixes, prefixes: [...writePrefixes, ...readPrefixes] };
};

export const overview = async signal => documentsOf(await request('status.json', {}, { signal, limitMs: 5000 }))[0];

/** With the `tag` of an earlier result, waits for a change, and returns null if there was none. */
const readChanged = async (path, parameters, { tag, read = 'quorum', signal }, expected = []) => {
  const answer = await request(
    path, { ...parameters, read, wait: tag && `${waitSeconds}s` },
    { headers: tag ? { 'If-None-Match': tag } : {}, expected: [304, ...expected], signal });
  return answer.status === 304 ? null : answer;
};

/** One page of the keys and folders directly under a prefix. */
export const list = async (prefix, cursor, options) => {
  const answer = await readChanged('v1/keys', { prefix, cursor, delimiter: '/', keys_only: 'true', limit: `${pageSize}` }, options);
  return answer && {
    tag: tagOf(answer),
    next: answer.headers.get('Kvd-Cursor'),
    entries: documentsOf(answer).map(line => ({ ...line, key: fromField(line.prefix ?? line.key), isFolder: 'prefix' in line })),
  };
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
const collect = async (path, parameters, cursor, signal) => {
  const entries = [];
  const endsAt = performance.now() + searchMs;
  do {
    const answer = await request(path, { ...parameters, keys_only: 'true', cursor }, { signal });
    entries.push(...documentsOf(answer).map(line => ({ ...line, key: fromField(line.key) })));
    cursor = answer.headers.get('Kvd-Cursor');
  } while (cursor && entries.length < pageSize && performance.now() < endsAt);
  return { entries, next: cursor };
};

/** One page of the keys under a prefix whose names contain a text. */
export const search = (prefix, contains, cursor, signal) =>
  collect('v1/keys', { prefix, contains, read: 'quorum', limit: `${pageSize}` }, cursor, signal);

/** One page of the deleted keys under a prefix. */
export const deleted = (prefix, cursor, signal) => collect('v1/history', { prefix, deleted: 'true' }, cursor, signal);

/** The changes of a key, newest first. Null if no history is kept for it. */
export const history = async (key, signal) => {
  const answer = await request('v1/history/', { key }, { expected: [404], signal });
  return answer.status === 404 ? null : documentsOf(answer).map(line => ({ ...line, value: line.value && fromField(line.value) }));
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
  const [found] = documentsOf(await request('v1/undo', parameters, { signal }));
  const decode = ({ key, value, current_value: current, ...rest }) =>
    ({ ...rest, key: fromField(key), value: value && fromField(value), current: current && fromField(current) });
  return { ...found, batches: found.batches.map(batch => batch.steps.map(decode)) };
};

const operationOf = ({ key, value, expires_at, if_version }) => ({
  key: { base64: btoa(key) },
  ...value === null ? { op: 'delete' } : { op: 'put', value: { base64: btoa(value) } },
  ...expires_at && { expires_at },
  ...if_version ? { if_version } : { if_absent: true },
});

/** Writes steps of a plan atomically. */
export const writeSteps = (change, steps) =>
  request('v1/batch', {}, { method: 'POST', body: JSON.stringify(steps.map(operationOf)), headers: change ? { 'Kvd-Change': change } : {} });

export const activity = async signal => documentsOf(await request('v1/activity', {}, { signal, limitMs: 5000 }))[0];

export const services = async (prefix, signal) =>
  documentsOf(await request('v1/services', { prefix }, { signal, limitMs: 12_000 }))[0];

/** The count of many millions of keys may take minutes. */
export const sizes = async (prefix, signal) => documentsOf(await request('v1/sizes', { prefix }, { signal, limitMs: 10 * timeoutMs }))[0];

export const leases = async (prefix, signal) => documentsOf(await request('v1/leases', { prefix }, { signal }));

/** Applies only if the record is still `base`. That also makes it safe to repeat. */
const write = (method, base, parameters, body) => request('v1/keys/', { key: base.key, ...parameters }, {
  method,
  body,
  headers: base.value === null ? { 'If-None-Match': '*' } : { 'If-Match': base.tag },
});

export const put = (base, value, parameters) => write('PUT', base, parameters, toArray(value));

export const remove = base => write('DELETE', base, {});

/** The message for a failed write. Only an answer of the node itself proves that the write had no effect. */
export const describeFailedWrite = error =>
  [0, 500, 502, 504].includes(error.status) ? `${error.message} The change may have been applied or not. It is safe to try again.` : error.message;
