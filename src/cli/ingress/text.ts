/** Routes and their certificates in words, for `agent route list` and `agent deploy`. */
import type { CertificateView } from "../../apps/traffic/certificates/core/views.ts";
import type { RouteList } from "../../apps/traffic/ingress/core/views.ts";
import { escaping } from "../../base/printable.ts";
import { timeText } from "../output.ts";

const problemsMax = 20;

export function certificateText(certificate: CertificateView | null): string {
  if (!certificate) return "none";
  const { state, source, expiresAt } = certificate;
  if (state !== "valid") return state;
  return `valid until ${timeText(expiresAt).slice(0, 10)}${source === "private" ? " (private CA)" : ""}`;
}

/** One line for each distinct problem. */
export function problemLines({ routes, proxies }: RouteList): string {
  const ofProxies = proxies.flatMap(({ host, problem }) => (problem ? `${host}: ${problem}` : []));
  const ofRoutes = [...Map.groupBy(routes, ({ problem }) => problem)].flatMap(
    ([problem, [first, ...others]]) => {
      const more = others.length > 0 ? ` and ${others.length} more` : "";
      return problem && !ofProxies.includes(problem) ? `${first!.id}${more}: ${problem}` : [];
    },
  );
  const all = [...ofProxies, ...ofRoutes];
  const rest =
    all.length > problemsMax ? [`${all.length - problemsMax} more; see agent route list -o json`] : [];
  return [...all.slice(0, problemsMax), ...rest].map((line) => escaping`problem: ${line}\n`).join("");
}
