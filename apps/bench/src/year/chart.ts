import { times } from '../figures.ts';
import { BUDGET_MIB, type Day, type PlannedIncident } from './checks.ts';

const WIDTH = 800;
const HEIGHT = 500;
const PLOT = { left: 64, right: 690, top: 32, bottom: 450 };
const NOTICES_Y = 46;

/** These colors can be told apart with the common kinds of color blindness. */
const COLORS = { blue: '#0072b2', red: '#c24e00', green: '#007a59', gray: '#57606a' };

interface Line {
  readonly label: string;
  readonly color: string;
  readonly read: (day: Day) => number;
}

interface Panel {
  readonly title: string;
  readonly top: number;
  readonly bottom: number;
  readonly lines: readonly Line[];
}

const PANELS: readonly Panel[] = [
  {
    title: 'Private memory (MiB)',
    top: 90,
    bottom: 220,
    lines: [
      { label: 'Budget', color: COLORS.gray, read: () => BUDGET_MIB },
      { label: 'Daily peak', color: COLORS.blue, read: ({ memoryMib }) => memoryMib },
    ],
  },
  {
    title: 'Disk (MiB)',
    top: 265,
    bottom: PLOT.bottom,
    lines: [
      { label: 'Log', color: COLORS.gray, read: ({ logMib }) => logMib },
      { label: 'State file', color: COLORS.blue, read: ({ storeMib }) => storeMib },
      { label: 'Live data', color: COLORS.green, read: ({ liveMib }) => liveMib },
    ],
  },
];

const TICK_MIB = 64;
const LABEL_HEIGHT = 15;

const round = (value: number): number => Math.round(10 * value) / 10;

const drawText = (x: number, y: number, text: string | number, attributes: string): string =>
  `<text x="${round(x)}" y="${round(y)}" ${attributes}>${text}</text>`;

/** Returns an SVG image. It has its own background, so that it is also legible on a dark page. */
export function drawChart(days: readonly Day[], incidents: readonly PlannedIncident[]): string {
  const { left, right, top, bottom } = PLOT;
  const toX = (day: number): number => round(left + ((right - left) * day) / days.length);
  const centered = 'text-anchor="middle"';
  const tickDays = Math.floor(days.length / 12);
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${HEIGHT}" viewBox="0 0 ${WIDTH} ${HEIGHT}" role="img" font-family="system-ui, sans-serif" font-size="13" fill="#1f2328">`,
    `<title>Notices, memory and disk use of one server during ${days.length} simulated days</title>`,
    `<rect width="${WIDTH}" height="${HEIGHT}" rx="8" fill="#fff"/>`,
    ...incidents.flatMap(({ title, firstDay, lastDay }) => [
      `<path d="M${toX(firstDay - 0.5)} ${top}H${toX(lastDay + 0.5)}V${bottom}H${toX(firstDay - 0.5)}Z" fill="#fbdfc4"/>`,
      drawText(toX((firstDay + lastDay) / 2), top - 8, title, centered),
    ]),
    ...days
      .filter(({ notices }) => notices.length > 0)
      .map(({ day }) => `<circle cx="${toX(day)}" cy="${NOTICES_Y}" r="3" fill="${COLORS.red}"/>`),
    drawText(right + 8, NOTICES_Y + 4, 'Notices', `fill="${COLORS.red}"`),
    ...PANELS.flatMap((panel) => drawPanel(panel, days, toX)),
    ...days
      .filter(({ day }) => day % tickDays === 0)
      .map(({ day }) => drawText(toX(day), bottom + 18, day, centered)),
    drawText((left + right) / 2, bottom + 38, 'Day', centered),
    '</svg>\n',
  ].join('\n');
}

function drawPanel(panel: Panel, days: readonly Day[], toX: (day: number) => number): string[] {
  const { title, top, bottom, lines } = panel;
  const ticks = Math.ceil(Math.max(...lines.flatMap(({ read }) => days.map(read))) / TICK_MIB);
  const toY = (mib: number): number => round(bottom - ((bottom - top) * mib) / (ticks * TICK_MIB));
  const shapes = times(ticks + 1, (tick) => tick * TICK_MIB).flatMap((mib) => [
    `<path d="M${PLOT.left} ${toY(mib)}H${PLOT.right}" stroke="#e1e4e8"/>`,
    drawText(PLOT.left - 8, toY(mib) + 4, mib, 'text-anchor="end"'),
  ]);
  let labelY = Infinity;
  for (const { label, color, read } of lines.toReversed()) {
    const points = days.map((day) => `${toX(day.day)},${toY(read(day))}`).join(' ');
    labelY = Math.min(labelY - LABEL_HEIGHT, toY(days.map(read).at(-1) ?? 0) + 4);
    shapes.push(
      `<polyline points="${points}" fill="none" stroke="${color}" stroke-width="1.5" stroke-linejoin="round"/>`,
      drawText(PLOT.right + 8, labelY, label, `fill="${color}"`),
    );
  }
  return [drawText(24, top - 14, title, 'font-weight="600"'), ...shapes];
}
