/** Reads the files in which this host's podman keeps its mirrors, logins and certificates. They are read at each use, as podman does. */
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { parse as parseToml } from "smol-toml";
import { jsonOrNull } from "../../../../base/json.ts";
import { decodeTextFile } from "../../../../base/text-file.ts";
import type { ImageName } from "../../../spec/model/image.ts";
import { ImageError } from "../core/errors.ts";
import {
  type AuthFile,
  acceptsUnsigned,
  assertWellFormed,
  type Endpoint,
  endpointsOf,
  type Login,
  loginIn,
  type PolicyFile,
  type RegistriesFile,
} from "../core/registry-settings.ts";

export interface Certificates {
  readonly ca: readonly string[];
  readonly cert?: string;
  readonly key?: string;
}

const textOf = (path: string): Promise<string | null> => readFile(path).then(decodeTextFile, () => null);

async function filesIn(directory: string, extension: string): Promise<string[]> {
  const names = await readdir(directory).catch(() => []);
  return names
    .filter((name) => name.endsWith(extension))
    .sort()
    .map((name) => join(directory, name));
}

async function jsonOf<Value>(path: string): Promise<Value | null> {
  return jsonOrNull(await textOf(path));
}

export class HostSettings {
  readonly #root: string;
  readonly #home: string;
  readonly environment: NodeJS.ProcessEnv;

  constructor(root = "/", environment = process.env) {
    this.#root = root;
    this.#home = join(root, environment.HOME ?? "root");
    this.environment = environment;
  }

  /** Throws ImageError. */
  async endpoints(name: ImageName): Promise<Endpoint[]> {
    const [system, own] = [join(this.#root, "etc/containers"), join(this.#home, ".config/containers")];
    const hasOwn = (await textOf(join(own, "registries.conf"))) !== null;
    const paths = [
      join(hasOwn ? own : system, "registries.conf"),
      ...(hasOwn ? [] : await filesIn(join(system, "registries.conf.d"), ".conf")),
      ...(await filesIn(join(own, "registries.conf.d"), ".conf")),
    ];
    const files: RegistriesFile[] = [];
    for (const path of paths) {
      try {
        files.push(parseToml((await textOf(path)) ?? ""));
        assertWellFormed(files.at(-1)!);
      } catch {
        throw new ImageError("images.unreachable", `${path} is not valid; check it with podman info`);
      }
    }
    return endpointsOf(name, files);
  }

  /** The first file with a login. It includes the one that root gets over ssh, which the agent's podman would not read. */
  async login(endpoint: Endpoint): Promise<{ path: string; login: Login | "podman" } | null> {
    const { REGISTRY_AUTH_FILE: named } = this.environment;
    const paths = [
      ...(named ? [named] : []),
      ...["run/containers/0/auth.json", "run/user/0/containers/auth.json"].map((path) =>
        join(this.#root, path),
      ),
      ...[".config/containers/auth.json", ".docker/config.json"].map((path) => join(this.#home, path)),
    ];
    for (const path of paths) {
      const login = loginIn((await jsonOf<AuthFile>(path)) ?? {}, endpoint);
      if (login) return { path, login };
    }
    return null;
  }

  /** containers-certs.d(5). */
  async certificates(registry: string): Promise<Certificates> {
    const directories = [
      join(this.#home, ".config/containers/certs.d"),
      ...["etc/containers/certs.d", "etc/docker/certs.d"].map((path) => join(this.#root, path)),
    ];
    const read = async (extension: string): Promise<string[]> => {
      const paths = await Promise.all(directories.map((path) => filesIn(join(path, registry), extension)));
      return (await Promise.all(paths.flat().map(textOf))).filter((text) => text !== null);
    };
    const [ca, [cert], [key]] = await Promise.all([read(".crt"), read(".cert"), read(".key")]);
    return { ca, ...(cert && key && { cert, key }) };
  }

  async acceptsUnsigned(name: ImageName): Promise<boolean> {
    const policy =
      (await jsonOf<PolicyFile>(join(this.#home, ".config/containers/policy.json"))) ??
      (await jsonOf<PolicyFile>(join(this.#root, "etc/containers/policy.json")));
    return acceptsUnsigned(name, policy ?? {});
  }
}
