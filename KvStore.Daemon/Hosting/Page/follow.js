// Keeps a part of the page up to date, by long polling.
import { ApiError } from './api.js';

const retryMs = 2000;

// A prefix may change thousands of times a second, and a value may have megabytes. So each read is followed by a pause, which grows with its cost.
const leastPauseMs = 300;

export const pause = ms => new Promise(resolve => setTimeout(resolve, ms));

/** Without a quorum, the answering node's own replicas are still worth seeing. */
const readStale = (read, signal) => read({ read: 'local', signal }).catch(() => null);

/**
 * Calls `draw` with each new result of `read` until the signal aborts. `report` gets the state, which is live, stale or offline, and its cause.
 * `read` takes the options of `list` and `get` of api.js.
 */
export const follow = async (read, draw, report, signal) => {
  let tag = null;
  while (!signal.aborted) {
    try {
      const result = await read({ tag, signal });
      const began = performance.now();
      if (result) {
        tag = result.tag;
        draw(result);
      }
      report('live', '');
      await pause(leastPauseMs + performance.now() - began + (result?.value?.length ?? 0) / 4000);
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof ApiError)) throw error;
      tag = null;
      const stale = error.status === 503 && await readStale(read, signal);
      if (signal.aborted) return;
      if (stale) draw(stale);
      report(stale ? 'stale' : 'offline', stale ? `${error.message} What you see may be out of date.` : error.message);
      if (error.status === 400 || error.status === 403) return;
      await pause(retryMs);
    }
  }
};
