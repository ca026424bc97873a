// The graphs of the last hour.
import { $, make, show } from './dom.js';
import { clock, count, duration } from './format.js';

// A line is its field in the history, its label, and its CSS classes.
const definitions = [
  {
    title: () => 'Requests per second',
    lines: [['reads', 'reads', 'first'], ['writes', 'writes', 'second'], ['failures', 'failed', 'third']],
    scale: (value, stepSeconds) => value / stepSeconds,
    format: count,
    least: 2,
  },
  {
    title: node => `Latency of reads and writes at ${node}`,
    lines: [
      ['own_read_p99_us', 'read p99', 'first'], ['own_read_median_us', 'read median', 'first dashed'],
      ['own_write_p99_us', 'write p99', 'second'], ['own_write_median_us', 'write median', 'second dashed'],
    ],
    scale: value => value || null,
    format: duration,
    least: 200,
  },
  {
    title: () => 'Replication lag',
    lines: [['lag_ms', 'furthest replica', 'first']],
    scale: value => value * 1000,
    format: duration,
    least: 1e6,
  },
  {
    title: () => 'Latency of all requests at the slowest node',
    lines: [['p99_us', 'p99', 'first'], ['median_us', 'median', 'first dashed']],
    scale: value => value || null,
    format: duration,
    least: 200,
  },
];

let shown = null;

/** The position of the pointer, from 0 (oldest) to 1 (newest), or null. */
let pointed = null;

const point = share => {
  pointed = share;
  drawGraphs(shown);
};

const graphs = definitions.map(definition => {
  const parts = {
    legend: make('figcaption'),
    yAxis: make('div', { class: 'y-axis', 'aria-hidden': true }),
    xAxis: make('div', { class: 'x-axis', 'aria-hidden': true }),
    svg: make('svg', { preserveAspectRatio: 'none', role: 'img' }),
    mark: make('i', { hidden: '' }),
  };
  const plot = make('div', { class: 'plot' }, parts.svg, parts.mark);
  plot.addEventListener('pointermove', event => {
    const box = plot.getBoundingClientRect();
    point(Math.min(1, Math.max(0, (event.clientX - box.left) / box.width)));
  });
  plot.addEventListener('pointerleave', () => point(null));
  $('graphs').append(make('figure', { hidden: '' }, parts.legend, make('div', { class: 'chart' }, parts.yAxis, plot, parts.xAxis)));
  return { ...definition, ...parts };
});

/** The top of an axis: a round number whose half is round, too. */
const roundUp = (most, format) => {
  const unit = format === duration && most > 1e8 ? 6e7 : 1;
  const power = unit * 10 ** Math.floor(Math.log10(most / unit));
  return power * [1, 2, 4, 6, 8, 10].find(factor => factor * power >= most);
};

/** A null interrupts the line. Each part begins with a segment of no length, so that a single sample is drawn as a dot. */
const pathOf = (values, top) => values.map((value, index) => {
  if (value === null) return '';
  const place = `${index} ${(100 - value / top * 100).toFixed(1)}`;
  return (values[index - 1] ?? null) === null ? `M${place}h0` : `L${place}`;
}).join('');

export const drawGraphs = overview => {
  shown = overview;
  const { history, until, node, step_seconds: step } = overview;
  const last = history.levels.length - 1;
  const at = Math.round((pointed ?? 1) * last);
  const timeOf = index => clock(new Date(until) - (last - index) * step * 1000);
  for (const { title, lines, scale, format, least, legend, svg, mark, xAxis, yAxis } of graphs) {
    const series = lines.map(([name, label, style]) => ({ label, style, values: history[name].map(value => value === null ? null : scale(value, step)) }));
    const top = roundUp(Math.max(least, ...series.flatMap(line => line.values)), format);
    legend.parentElement.hidden = history.levels.every(level => level === null);
    show(
      legend, make('b', {}, title(node) + (pointed === null ? '' : `, ${timeOf(at)}`)),
      ...series.map(({ label, style, values }) => make('span', { class: style }, `${label} ${values[at] === null ? '–' : format(values[at])}`)));
    svg.setAttribute('viewBox', `0 0 ${last} 100`);
    svg.setAttribute('aria-label', `Highest values: ${series.map(({ label, values }) => `${label} ${format(Math.max(0, ...values))}`).join(', ')}`);
    show(svg, ...series.toReversed().map(({ style, values }) => make('path', { class: style, d: pathOf(values, top) })));
    mark.hidden = pointed === null;
    mark.style.left = `${at / last * 100}%`;
    show(yAxis, ...[top, top / 2, 0].map(value => make('span', {}, format(value))));
    show(xAxis, ...[0, .5, 1].map(share => make('span', {}, timeOf(share * last).slice(0, 5))));
  }
};
