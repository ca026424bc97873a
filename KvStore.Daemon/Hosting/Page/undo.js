// Writes the node's plan of an undo or a rollback, in the same batches as kvctl.
import { ApiError, describeFailedWrite, writeSteps } from './api.js';

const keptBytes = 256 * 2 ** 10;

/** The warning before a record is replaced or deleted. It is empty if a history can keep its value. */
export const lossOf = record => record?.value?.length > keptBytes ? 'No undo can bring the present value back, because it is above 256 KiB.' : '';

/** Returns null, or why nothing of the batch was written. `step` is set if one key is the cause. */
const tryBatch = async (change, steps) => {
  // To write an expired record would delete the present one.
  const expired = steps.find(step => step.expires_at && Date.parse(step.expires_at) <= Date.now());
  if (expired) return { step: expired, reason: 'its old record has expired' };
  try {
    await writeSteps(change, steps);
    return null;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (error.status !== 412) return { reason: describeFailedWrite(error) };
    return { step: steps.find(step => step.key === error.key) ?? steps[0], reason: 'it has changed meanwhile' };
  }
};

/** An atomic plan is written whole or not at all. Any other goes on past a key that has changed. */
export const writePlan = async ({ change_header: change, batches }, signal, onProgress) => {
  const left = [];
  let done = 0;
  for (let steps of batches) {
    while (steps.length > 0 && !signal.aborted) {
      onProgress(done);
      const failure = await tryBatch(change, steps);
      if (!failure) {
        done += steps.length;
        break;
      }
      if (failure.step) left.push({ key: failure.step.key, reason: failure.reason });
      steps = steps.filter(step => step !== failure.step);
      if (failure.step && batches.length > 1) continue;
      const reason = failure.step ? 'the plan is atomic, so nothing was written' : failure.reason;
      left.push(...steps.map(({ key }) => ({ key, reason })));
      break;
    }
  }
  return { done, left };
};
