// Keeps a part of the page up to date, by long polling, or by repeating a read that cannot wait.
import { ApiError, events } from './api.js';
import { clock } from './format.js';

const repeatMs = 2000;

// A prefix may change thousands of times a second, and a value may have megabytes. So each read is followed by a pause, which grows with its cost.
const leastPauseMs = 300;

/** How long a node may be silent. Once the page has said that it is, a slow read gets more time. */
export const patienceMs = 7000;
const offlinePatienceMs = 30_000;

export const pause = ms => new Promise(resolve => setTimeout(resolve, ms));

/** Without a quorum, the answering node's own replicas are still worth seeing. */
const readStale = (read, signal) => read({ read: 'local', signal, limitMs: patienceMs }).catch(() => null);

/**
 * Calls `draw` with each new result of `read` until the signal aborts. `report` gets the state, which is loading,
 * live, stale or offline. After a failure, it also gets the cause, and a sentence on the age of what was drawn.
 * `read` takes the options of `list` and `get` of api.js.
 * If its results have no tag, it is repeated every few seconds, and after each write of the page.
 */
export const follow = async (read, draw, report, signal) => {
  let [tag, limitMs, age, written] = [null, patienceMs, '', null];
  events.addEventListener('written', () => written.resolve(), { signal });
  report('loading', '');
  while (!signal.aborted) {
    written = Promise.withResolvers();
    let restMs = repeatMs;
    try {
      const began = performance.now();
      const result = await read({ tag, signal, limitMs });
      const readMs = tag ? 0 : performance.now() - began;
      const drawn = performance.now();
      if (result) {
        tag = result.tag;
        draw(result);
      }
      report('live', '');
      [limitMs, age] = [patienceMs + 2 * readMs, ` What you see is from ${clock(Date.now())}.`];
      restMs = tag ? performance.now() - drawn + (result?.value?.length ?? 0) / 8000 : repeatMs + 5 * readMs;
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof ApiError)) throw error;
      [tag, limitMs] = [null, offlinePatienceMs];
      const stale = error.status === 503 && await readStale(read, signal);
      if (signal.aborted) return;
      if (stale) {
        draw(stale);
        age = ' What you see may be out of date.';
      }
      report(stale ? 'stale' : 'offline', error.message, age);
      if (error.status === 400 || error.status === 403) return;
    }
    await Promise.all([pause(leastPauseMs), Promise.race([pause(restMs), written.promise])]);
  }
};
