# The coordinator with Cloudflare's bindings, for bench:routes. One process runs the front Worker, a second its objects.
using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (
  services = [
    (name = "coordinator", worker = .coordinator),
    (name = "objects", disk = (writable = true)),
    (name = "page", disk = (writable = false)),
  ],
  sockets = [(name = "http", http = (), service = "coordinator")],
);

const coordinator :Workerd.Worker = (
  modules = [(name = "worker.js", esModule = embed "split.js")],
  compatibilityDate = "2026-11-01",
  durableObjectNamespaces = [
    (className = "Cluster", uniqueKey = "cluster", enableSql = true),
    (className = "Registry", uniqueKey = "registry", enableSql = true),
    (className = "Webhooks", uniqueKey = "webhooks", enableSql = true),
    (className = "UsageLedger", uniqueKey = "usage", enableSql = true),
    (className = "Offload", uniqueKey = "offload", enableSql = true),
  ],
  durableObjectStorage = (localDisk = "objects"),
  bindings = [
    (name = "CLUSTER", durableObjectNamespace = "Cluster"),
    (name = "REGISTRY", durableObjectNamespace = "Registry"),
    (name = "WEBHOOKS", durableObjectNamespace = "Webhooks"),
    (name = "USAGE", durableObjectNamespace = "UsageLedger"),
    (name = "OFFLOAD", durableObjectNamespace = "Offload"),
    (name = "PAGE", service = "page"),
    (name = "REQUESTS_PER_MINUTE", text = "0"),
    (name = "ADMIN_TOKEN_SHA256", fromEnvironment = "ADMIN_TOKEN_SHA256"),
    (name = "CLOUDFLARE_PLAN", fromEnvironment = "CLOUDFLARE_PLAN"),
    (name = "OBJECTS_ADDRESS", fromEnvironment = "OBJECTS_ADDRESS"),
    (name = "DEBUG_PORT", workerdDebugPort = void),
  ],
  # Refuses webhook deliveries without a name lookup.
  globalOutbound = "page",
);
