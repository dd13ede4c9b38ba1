/** Every format that this release can read. A release that lacks one of them cannot replace it. */
import { addressFormat } from "../apps/spec/ingress.ts";
import { settingFeatures } from "../apps/spec/settings.ts";
import { features } from "../server/features.ts";

/** Never remove a name. Add one for each new layout of a file or a stored record, and write that layout only if `formatGate` allows it. */
const storedFormats = [
  "database:1",
  "database:2",
  addressFormat,
  "member-file:1",
  "snapshot:1",
  "upgrade:1",
  "wal:1",
] as const;

export const supportedFormats: readonly string[] = [...storedFormats, ...features, ...settingFeatures];
