/** Checks the grant that new credentials ask for. */
import type { Budget, Grant } from "../../../host/routes/core/access.ts";
import { TrustError } from "./errors.ts";
import { isDomainPattern, isProjectPattern } from "./project-patterns.ts";

export interface GrantRequest extends Omit<Grant, "projects" | "blocksLinkLocal"> {
  readonly projects?: readonly string[] | undefined;
  readonly allowLinkLocal?: boolean | undefined;
}

const patternsMax = 32;
const budgetFlags: Readonly<Record<keyof Budget, string>> = {
  memoryBytes: "--max-memory",
  cpuMillis: "--max-cpus",
  diskBytes: "--max-disk",
  replicas: "--max-replicas",
};

const invalid = (message: string): TrustError => new TrustError("trust.invalid", message);

/** Throws TrustError. */
export function checkedGrant(role: string, request: GrantRequest): Grant | undefined {
  const { projects = [], deleteData, lowPriority, allowLinkLocal } = request;
  const [domains, budget] = [checkedDomains(request.domains), checkedBudget(request.budget)];
  if (role !== "deployer") {
    if (projects.length > 0 || deleteData) throw invalid("--project and --delete-data need --role deployer");
    if (domains || budget || lowPriority || allowLinkLocal)
      throw invalid("domains, a budget, --low-priority and --allow-link-local need --role deployer");
    return undefined;
  }
  if (projects.length === 0 || projects.length > patternsMax)
    throw invalid(`a deployer needs 1 to ${patternsMax} projects; pass --project NAME`);
  const wrong = projects.find((each) => !isProjectPattern(each));
  if (wrong !== undefined)
    throw invalid(
      `cannot grant the project ${JSON.stringify(wrong)}; use a name other than default, or a pattern such as pr-*`,
    );
  return {
    projects,
    ...(deleteData && { deleteData }),
    ...(domains && { domains }),
    ...(budget && { budget }),
    ...(lowPriority && { lowPriority }),
    ...(!allowLinkLocal && { blocksLinkLocal: true }),
  };
}

function checkedDomains(given: readonly string[] = []): string[] | undefined {
  const domains = given.map((each) => each.toLowerCase().replace(/\.$/, ""));
  if (domains.length > patternsMax) throw invalid(`a deployer can have at most ${patternsMax} domains`);
  const wrong = given.find((_, index) => !isDomainPattern(domains[index]!));
  if (wrong !== undefined)
    throw invalid(
      `cannot grant the domain ${JSON.stringify(wrong.slice(0, 80))}; use a host name in ASCII, or a pattern such as pr-*.example.com`,
    );
  return domains.length > 0 ? domains : undefined;
}

function checkedBudget(given: Budget = {}): Budget | undefined {
  const entries = Object.entries(given).filter(([, amount]) => amount !== undefined);
  for (const [field, amount] of entries) {
    if (!Object.hasOwn(budgetFlags, field))
      throw invalid(`a budget has only the fields ${Object.keys(budgetFlags).join(", ")}`);
    if (!Number.isSafeInteger(amount) || amount < 1)
      throw invalid(`${budgetFlags[field as keyof Budget]} must be above 0; leave it out for no limit`);
  }
  return entries.length > 0 ? Object.fromEntries(entries) : undefined;
}
