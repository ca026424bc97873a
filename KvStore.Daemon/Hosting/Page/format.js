// Numbers and times as text.
const inUnits = (number, units) => {
  const [, size, unit] = units.find(([least]) => number >= least);
  const value = number / size;
  return `${Number(value.toFixed(value < 9.95 ? 1 : 0))} ${unit}`;
};

export const count = number => number.toLocaleString('en', { maximumFractionDigits: number < 10 ? 1 : 0 });

/** A unit begins at twice its size, because 90 min says more than 1.5 h. */
export const duration = us => us <= 0 ? '0'
  : inUnits(us, [[1.728e11, 8.64e10, 'days'], [7.2e9, 3.6e9, 'h'], [1.2e8, 6e7, 'min'], [1e6, 1e6, 's'], [1e3, 1e3, 'ms'], [0, 1, 'µs']]);

export const size = bytes =>
  inUnits(bytes, [[2 ** 40, 2 ** 40, 'TiB'], [2 ** 30, 2 ** 30, 'GiB'], [2 ** 20, 2 ** 20, 'MiB'], [2 ** 10, 2 ** 10, 'KiB'], [0, 1, 'B']]);

export const clock = time => new Date(time).toLocaleTimeString('en-GB');

/** In the browser's time zone. Swedish is the locale that writes dates as ISO 8601 does. */
export const moment = time => new Date(time).toLocaleString('sv');

export const shortMoment = time => new Date(time).toDateString() === new Date().toDateString() ? clock(time) : moment(time).slice(0, -3);

/** The time is null for a record that does not expire. */
export const expiry = time => {
  if (!time) return 'never';
  const seconds = Math.ceil((new Date(time) - Date.now()) / 1000);
  return `${moment(time)} (${seconds > 0 ? `in ${duration(seconds * 1e6)}` : 'passed'})`;
};
