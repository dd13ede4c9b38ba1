/** Line icons on a grid of 24 by 24. */
import type { JSX } from "preact";

const circle = (x: number, y: number, r: number): string =>
  `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;

const paths = {
  overview: "M3 13h4l2.5-7 5 12 2.5-5h4",
  services: "M12 4l9 4.5-9 4.5-9-4.5zM3 12.5l9 4.5 9-4.5M3 16.5l9 4.5 9-4.5",
  routes: `${circle(12, 12, 9)}M3 12h18M12 3c-5 5-5 13 0 18M12 3c5 5 5 13 0 18`,
  volumes: "M4 6a8 3 0 1 0 16 0a8 3 0 1 0-16 0v12a8 3 0 0 0 16 0V6M4 12a8 3 0 0 0 16 0",
  images: "M4 5h16v14H4zM9 5v14M15 5v14",
  secrets: "M5 11h14v9H5zM8 11V8a4 4 0 0 1 8 0v3M12 14.5v2",
  raft: "M4 12a8 8 0 0 1 14-5.3M20 12a8 8 0 0 1-14 5.3M18.5 3v4h-4M5.5 21v-4h4",
  units: "M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9",
  logs: "M4 6h16M4 10h10M4 14h14M4 18h7",
  machines: "M4 4h16v7H4zM4 13h16v7H4zM8 7.5h.01M8 16.5h.01",
  network: `${circle(12, 5.5, 2.5)}${circle(5.5, 18, 2.5)}${circle(18.5, 18, 2.5)}M10.7 8l-4 7.5M13.3 8l4 7.5M8 18h8`,
  keys: `${circle(8, 16, 4)}M11 13l9-9M17 7l2.5 2.5M14.5 9.5l2 2`,
  light: `${circle(12, 12, 4)}M12 3v1.5M12 19.5V21M3 12h1.5M19.5 12H21M5.5 5.5l1 1M17.5 17.5l1 1M5.5 18.5l1-1M17.5 6.5l1-1`,
  dark: "M20 14.5A8.5 8.5 0 0 1 9.5 4 8.5 8.5 0 1 0 20 14.5z",
  good: `${circle(12, 12, 9)}M8 12.5l3 3 5-6.5`,
  warn: "M12 4l9.5 16h-19zM12 10v4M12 17h.01",
  bad: `${circle(12, 12, 9)}M12 7.5v5.5M12 16.5h.01`,
  busy: `${circle(12, 12, 9)}M12 7v5l3 2`,
  idle: `${circle(12, 12, 9)}M12 11v5.5M12 7.5h.01`,
  open: "M9.5 6l6 6-6 6",
} as const;

export type IconName = keyof typeof paths;

export function Icon({ name }: { name: IconName }): JSX.Element {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}
