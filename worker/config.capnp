# The self-hosted coordinator, as `holdfast serve` starts it. Address and directory come from the command line:
#   workerd serve config.capnp --socket-addr http=ADDR:PORT --socket-addr tls=unix-abstract:NAME
#     --directory-path objects=DIR/objects --directory-path page=page
using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (
  services = [
    (name = "coordinator", worker = .coordinator),
    (name = "objects", disk = (writable = true)),
    (name = "page", disk = (writable = false)),
    (name = "nowhere", network = (allow = [])),
    # Only webhooks make outbound requests. These rules apply to the resolved address, not to the URL.
    (name = "public", network = (allow = ["public"], tlsOptions = (trustBrowserCas = true))),
    (name = "private", network = (allow = ["public", "private"], tlsOptions = (trustBrowserCas = true))),
  ],
  # By default V8 lets its young generation grow for speed, and keeps that memory (docs/internals/coordinator.md).
  v8Flags = ["--max-semi-space-size=8"],
  sockets = [
    (name = "http", http = (), service = "coordinator"),
    # `holdfast serve --tls` ends TLS itself, and passes those connections on to this socket.
    (name = "tls", http = (injectRequestHeaders = [(name = "X-Forwarded-Proto", value = "https")]), service = "coordinator"),
  ],
);

const coordinator :Workerd.Worker = (
  modules = [(name = "index.js", esModule = embed "index.js")],
  # As in wrangler.toml; the build compares them.
  compatibilityDate = "2026-11-01",
  # The keys name the directories of the data. Changing one loses every cluster.
  durableObjectNamespaces = [
    # Kept in memory: a cluster object that restarts no longer knows the newest renewals and has to wait (C4), and here,
    # other than on Cloudflare, staying awake costs nothing.
    (className = "Cluster", uniqueKey = "holdfast-cluster", enableSql = true, preventEviction = true),
    (className = "Registry", uniqueKey = "holdfast-registry", enableSql = true),
    (className = "Webhooks", uniqueKey = "holdfast-webhooks", enableSql = true),
  ],
  durableObjectStorage = (localDisk = "objects"),
  bindings = [
    (name = "CLUSTER", durableObjectNamespace = "Cluster"),
    (name = "REGISTRY", durableObjectNamespace = "Registry"),
    (name = "WEBHOOKS", durableObjectNamespace = "Webhooks"),
    (name = "PUBLIC_NETWORK", service = "public"),
    (name = "PRIVATE_NETWORK", service = "private"),
    (name = "PAGE", service = "page"),
    (name = "DATA", service = "objects"),
    (name = "DATA_DIRECTORY", fromEnvironment = "HOLDFAST_DATA_DIRECTORY"),
    (name = "MACHINE", fromEnvironment = "HOLDFAST_MACHINE"),
    (name = "PRIVATE_RECEIVERS", text = "1"),
    (name = "ADMIN_TOKEN_SHA256", fromEnvironment = "HOLDFAST_ADMIN_TOKEN_SHA256"),
    (name = "TLS_ONLY", fromEnvironment = "HOLDFAST_TLS_ONLY"),
    (name = "STANDBY_OF", fromEnvironment = "HOLDFAST_STANDBY_OF"),
    (name = "REQUESTS_PER_MINUTE", fromEnvironment = "HOLDFAST_REQUESTS_PER_MINUTE"),
    (name = "TEST_HOOKS", fromEnvironment = "HOLDFAST_TEST_HOOKS"),
  ],
  globalOutbound = "nowhere",
);
