// Writes the node's plan of an undo or a rollback, in the same batches as kvctl.
import { ApiError, writeSteps } from './api.js';

/** Returns null, or why nothing of the batch was written. `step` is set if one key is the cause. */
const tryBatch = async (change, steps) => {
  // To write an expired record would delete the present one.
  const expired = steps.find(step => step.expires_at && Date.parse(step.expires_at) <= Date.now());
  if (expired) return { step: expired, reason: 'its old record has expired' };
  try {
    await writeSteps(change, steps);
    return null;
  } catch (error) {
    if (!(error instanceof ApiError) || ![400, 403, 412, 413].includes(error.status) || error.isUnsettled) throw error;
    if (error.status !== 412) return { reason: error.message };
    return { step: steps.find(step => step.key === error.key) ?? steps[0], reason: 'it has changed meanwhile' };
  }
};

/** The state of `writePlan`: the batches that are still to write, the steps that are done, and the keys left out. */
export const progressOf = ({ change_header: change, batches }) =>
  ({ change, isAtomic: batches.length === 1, batches: [...batches], done: [], left: [] });

/**
 * An atomic plan is written whole or not at all. Any other goes on past a key that has changed. Throws an ApiError
 * if a failure may pass. Another call then goes on with the same batch.
 */
export const writePlan = async ({ change, isAtomic, batches, done, left }, signal, onProgress) => {
  while (batches.length > 0 && !signal.aborted) {
    onProgress();
    const failure = await tryBatch(change, batches[0]);
    const steps = batches.shift().filter(step => step !== failure?.step);
    if (failure?.step) left.push({ key: failure.step.key, reason: failure.reason });
    if (!failure) {
      done.push(...steps);
    } else if (failure.step && !isAtomic) {
      if (steps.length > 0) batches.unshift(steps);
    } else {
      const reason = failure.step ? 'the plan is atomic, so nothing was written' : failure.reason;
      left.push(...steps.map(({ key }) => ({ key, reason })));
    }
  }
};
