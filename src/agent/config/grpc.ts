/** The flags of the gRPC server (etcd.md 15.1, 15.2): keepalive and the number of streams. */

import { type GrpcServerOptions, grpcServerDefaults } from "../../store/api/transport/grpc-server-options.ts";
import { type RunFlags, read } from "./flags.ts";

/** Throws ConfigError. The number of streams is capped, which bounds the memory of one connection. */
export function parseGrpc(flags: RunFlags): GrpcServerOptions {
  return {
    keepaliveMinTimeMs: read(flags, "grpc-keepalive-min-time"),
    keepaliveIntervalMs: read(flags, "grpc-keepalive-interval"),
    keepaliveTimeoutMs: read(flags, "grpc-keepalive-timeout"),
    streamsMax: Math.min(read(flags, "max-concurrent-streams"), grpcServerDefaults.streamsMax),
  };
}
