// SPDX-License-Identifier: Apache-2.0
//
// `firn serve` runs a node. The main thread waits for a signal or a fatal error. A watchdog exits
// the process if shutdown takes far too long, for example on a stalled disk.
#include "cli/commands/serve.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <memory>
#include <optional>

#include "base/check.h"
#include "base/mutex.h"
#include "cli/commands/commands.h"
#include "cli/commands/setting_flags.h"
#include "cli/common/command_line.h"
#include "cli/common/command_output.h"
#include "cli/common/error_report.h"
#include "cli/common/json_output.h"
#include "cli/common/path_kind.h"
#include "cli/common/private_files.h"
#include "cluster/membership/start_kind.h"
#include "env/posix_file_system.h"
#include "env/scheduler.h"
#include "env/thread_scheduler.h"
#include "net/bound_socket.h"
#include "net/endpoint.h"
#include "net/log.h"
#include "server/config/config.h"
#include "server/config/config_validation.h"
#include "server/config/exposed_ports.h"
#include "server/config/settings.h"
#include "server/etcd/etcd_version.h"
#include "server/lockout_check.h"
#include "server/process_limits.h"
#include "server/server.h"
#include "server/service_manager.h"
#include "server/stop_signals.h"

namespace firn::cli {

namespace {

// Time allowed for shutdown on top of the drain timeout.
constexpr std::chrono::milliseconds kStopGrace{20'000};
// Descriptors for tables, logs and peers.
constexpr std::size_t kOwnDescriptors = 512;

// The fatal error that stopped the node. Thread-safe.
class FatalError {
 public:
  void Set(const Error& error) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    error_ = error;
  }
  std::optional<Error> Get() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return error_;
  }

 private:
  mutable Mutex mutex_;
  std::optional<Error> error_ FIRN_GUARDED_BY(mutex_);
};

const char* Describe(cluster::StartKind start_kind) {
  switch (start_kind) {
    case cluster::StartKind::kRestarted: return "is back";
    case cluster::StartKind::kFounded: return "is the first of a new cluster";
    case cluster::StartKind::kJoined: return "has joined its cluster";
  }
  return "";
}

// Returns the TLS flags that a client of this node needs, if any.
std::string ClientTlsFlags(const server::Config& config) {
  if (!config.tls.is_on()) {
    return "";
  }
  std::string authority = config.server_authority;
  for (const std::string& other : {config.peer_tls.authority, config.tls.authority}) {
    authority = authority.empty() ? other : authority;
  }
  std::string options = authority.empty() ? " --tls" : " --tls-ca " + authority;
  if (config.client_certificates == net::ClientCertificates::kRequired) {
    options += " --tls-cert CLIENT.pem --tls-key CLIENT.key";
  }
  return options;
}

// Returns the TLS flags for another node on this machine, which can share the certificate.
std::string NodeTlsFlags(const server::Config& config) {
  std::string options;
  for (const server::Setting& setting : server::Settings()) {
    const std::string value = setting.get(config);
    if (setting.name.contains("tls-") && value != setting.get(server::Config{})) {
      options += " --" + std::string(setting.name) + " " + value;
    }
  }
  return options;
}

void PrintBanner(const server::Server& node, const server::Config& config) {
  const cluster::ServerAddresses& addresses = node.addresses();
  const std::string cluster = FormatId(node.identity().cluster);
  std::printf("node %llu %s, cluster %s, data in %s\n",
              static_cast<unsigned long long>(node.identity().node.value),
              Describe(node.start_kind()), cluster.c_str(), config.data.c_str());
  std::printf("  clients  %s%s\n", addresses.client.c_str(), config.tls.is_on() ? "  (TLS)" : "");
  std::printf("  peers    %s%s\n", addresses.peer.c_str(),
              config.peer_port_has_tls() ? "  (TLS)" : "");
  if (!addresses.http.empty()) {
    std::printf("  status   %s://%s\n", config.http_listen.starts_with("https:") ? "https" : "http",
                addresses.http.c_str());
  }
  if (!addresses.etcd.empty()) {
    std::printf("  etcd     %s%s\n", addresses.etcd.c_str(), config.tls.is_on() ? "  (TLS)" : "");
  }
  if (!(config.initial_cluster + config.discovery_srv).empty()) {  // Managed with etcdctl.
    std::fflush(stdout);
    return;
  }
  const std::string endpoint = cluster::AdvertisedOr(config.advertise, addresses.client);
  const std::string client = endpoint + ClientTlsFlags(config);
  if (net::IsLocal(endpoint) || server::PortForStrangers(config).empty()) {
    std::printf(
        "Try it from another terminal:\n"
        "  firn put --endpoints %s greeting hello\n"
        "  firn get --endpoints %s greeting\n",
        client.c_str(), client.c_str());
  } else {
    std::printf(
        "Clients without a certificate must log in at %s.\n"
        "If there are no users yet, create them on this machine: docs/server/security.md\n",
        endpoint.c_str());
  }
  if (!server::IsLocalServer(config)) {
    std::printf(
        "Add nodes in pairs, because a cluster of two stops if either node fails:\n"
        "  firn serve --data firn-data-2 --listen 127.0.0.1:0 --peer-listen 127.0.0.1:0 "
        "--http-listen '' --join %s%s --bootstrap majority\n",
        endpoint.c_str(), NodeTlsFlags(config).c_str());
  }
  std::printf("Press Ctrl-C to stop this node.\n");
  std::fflush(stdout);
}

// The file holds no secrets, and is read by processes that wait for the node. So it replaces what
// has its name, which could otherwise hide it or hold up the node. Returns whether it went to
// standard output.
Result<bool> WriteReadyFile(const server::Server& node, const std::string& path, mode_t mode) {
  if (path.empty()) {
    return false;
  }
  const cluster::ServerAddresses& addresses = node.addresses();
  const JsonObject ready{{"client", addresses.client},
                         {"cluster", FormatId(node.identity().cluster)},
                         {"etcd", addresses.etcd},
                         {"http", addresses.http},
                         {"node", node.identity().node.value},
                         {"peer", addresses.peer},
                         {"process", ::getpid()}};
  struct stat status{};
  const bool is_device = ::stat(path.c_str(), &status) == 0 && S_ISCHR(status.st_mode);
  if (!is_device && !CommandOutput::NamesDescriptor(path)) {
    FIRN_TRY(ReplaceFile(path, JsonLine(ready), mode));
    return false;
  }
  FIRN_TRY_ASSIGN(CommandOutput output, CommandOutput::Open(path, {}));
  const bool uses_stdout = output.SharesFileWith(stdout);
  FIRN_TRY(output.Append(JsonLine(ready)));
  FIRN_TRY(output.Finish());
  return uses_stdout;
}

// Earlier releases left the data world-readable.
void RestrictDataDirectory(const std::string& directory) {
  const Result<std::size_t> changed = RestrictToOwner(directory);
  if (!changed) {
    net::Log(net::LogLevel::kWarning, "other users may be able to read the data",
             {{"data", directory}, {"why", changed.error().context}});
  } else if (*changed > 0) {
    net::Log(net::LogLevel::kInfo,
             "the data directory was open to other users; restricted its permissions",
             {{"data", directory}, {"changed", std::to_string(*changed)}});
  }
}

void LimitConnections(server::Config& config) {
  const std::size_t descriptors = server::RaiseDescriptorLimit();
  const auto wanted = static_cast<std::size_t>(config.limits.connections_max);
  if (wanted + kOwnDescriptors > descriptors) {
    config.limits.connections_max = static_cast<int>(std::max<std::size_t>(descriptors / 2, 1));
    net::Log(net::LogLevel::kWarning,
             "lowered the connection limit; raise the open file limit (ulimit -n)",
             {{"open_files", std::to_string(descriptors)},
              {"connections_max", std::to_string(config.limits.connections_max)}});
  }
}

void Notify(std::string_view state) {
  if (const Result<void> sent = server::NotifyServiceManager(state); !sent) {
    net::Log(net::LogLevel::kWarning, "failed to notify the service manager",
             {{"why", sent.error().context}});
  }
}

// Exits the process if it is still running after `limit`.
void ForceExitAfter(const std::shared_ptr<Scheduler>& scheduler, std::chrono::milliseconds limit) {
  scheduler->Every(limit, [] {
    net::Log(net::LogLevel::kError, "shutdown timed out; forcing exit");
    ::_exit(kFailed);
  });
}

// Whether the process has a controlling terminal.
bool HasTerminal() {
  const int terminal = ::open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC);
  return terminal >= 0 && ::close(terminal) == 0;
}

void Reload(server::Server& node, const server::ConfigSources& sources) {
  const Result<server::LoadedConfig> loaded = server::LoadConfig(sources);
  const Result<void> read = node.ReadCertificates();
  if (loaded) {
    net::SetLogLevel(loaded->config.log_level);
  } else {
    net::Log(net::LogLevel::kError, "failed to reload settings; keeping the current ones",
             {{"why", loaded.error().context}});
  }
  if (!read) {
    net::Log(net::LogLevel::kError, "failed to reload certificates",
             {{"why", read.error().context}});
  } else if (loaded) {
    net::Log(net::LogLevel::kInfo, "reloaded certificates and log level");
  }
}

// Returns the signal that stops the node, or 0 if it stops by itself. SIGHUP triggers a reload,
// unless it means that the controlling terminal has hung up.
int AwaitShutdown(server::StopSignals& signals, server::Server& node,
                  const server::ConfigSources& sources) {
  const bool had_terminal = HasTerminal();
  int signal = 0;
  while ((signal = signals.Await().signal) == SIGHUP && (!had_terminal || HasTerminal())) {
    Reload(node, sources);
  }
  return signal;
}

// Tools that start etcd wait for these texts.
void AnnounceEtcdReady() {
  net::Log(net::LogLevel::kInfo, "published local member to cluster through raft");
  net::Log(net::LogLevel::kInfo, "enabled capabilities for version",
           {{"etcd", server::kEtcdVersion}});
  net::Log(net::LogLevel::kInfo, "ready to serve client requests");
  Notify("READY=1");
}

}  // namespace

Result<int> Serve(const server::LoadedConfig& loaded, const server::ConfigSources& sources) {
  server::Config config = loaded.config;
  net::SetLogLevel(config.log_level);
  for (const std::string& warning : loaded.warnings) {
    net::Log(net::LogLevel::kWarning, "settings", {{"what", warning}});
  }
  constexpr mode_t kReadable = 0644;
  const mode_t umask = KeepNewFilesPrivate();
  const mode_t ready_file_mode = kReadable & ~umask;
  net::SetSocketFileMode(ACCESSPERMS & ~umask);
  RestrictDataDirectory(config.data);
  FIRN_TRY_ASSIGN(server::StopSignals signals,
                  server::StopSignals::Install(server::StopSignals::Hangup::kReloads));
  LimitConnections(config);
  const std::shared_ptr<Scheduler> watchdog = MakeThreadScheduler();
  FIRN_TRY(watchdog->Start({}));  // The system may refuse its thread later.
  FatalError failure;
  server::Server::Events events{.on_failure =
                                    [&](const Error& error) {
                                      failure.Set(error);
                                      signals.Raise();
                                    },
                                .is_stopping = [&] { return signals.HasReason(); }};
  if (config.acts_as_etcd) {
    events.on_etcd_ready = AnnounceEtcdReady;
    events.on_removed = [&] {
      net::Log(net::LogLevel::kWarning, "the member has been permanently removed from the cluster");
      signals.Raise();
    };
  }
  auto started = server::Server::Start(config, std::move(events));
  if (!started && config.acts_as_etcd && signals.HasReason() && !failure.Get()) {
    return signals.Await().signal;  // Stopped while waiting for the other members.
  }
  FIRN_TRY_ASSIGN(std::unique_ptr<server::Server> node, std::move(started));
  FIRN_TRY_ASSIGN(const bool uses_stdout,
                  WriteReadyFile(*node, config.ready_file, ready_file_mode));
  if (!config.acts_as_etcd && !uses_stdout) {
    PrintBanner(*node, config);
  }
  net::Log(net::LogLevel::kInfo, "serving",
           {{"node", std::to_string(node->identity().node.value)},
            {"cluster", FormatId(node->identity().cluster)},
            {"clients", node->addresses().client},
            {"peers", node->addresses().peer},
            {"data", config.data}});
  if (!config.acts_as_etcd) {
    Notify("READY=1");
  }
  const int signal = AwaitShutdown(signals, *node, sources);
  if (const std::optional<Error> error = failure.Get()) {
    ForceExitAfter(watchdog, kStopGrace);
    net::Log(net::LogLevel::kError, "fatal error; shutting down", {{"why", error->Describe()}});
    node.reset();
    return *error;
  }
  net::Log(net::LogLevel::kInfo, "stopping",
           {{"within", std::to_string(config.drain.count()) + "ms"}});
  ForceExitAfter(watchdog, config.drain + kStopGrace);
  Notify("STOPPING=1");
  FIRN_TRY(node->Drain());
  node.reset();
  net::Log(net::LogLevel::kInfo, "stopped");
  return signal;
}

namespace {

int RunServe(const server::ConfigSources& sources) {
  const Result<server::LoadedConfig> loaded = server::LoadConfig(sources);
  if (!loaded) {
    return FailUsage("serve", loaded.error());
  }
  if (const Result<void> checked = server::CheckForLockout(*loaded); !checked) {
    return FailUsage("serve", checked.error());
  }
  const std::string& data = loaded->config.data;
  Result<void> usable = RequireTarget(data, {PathKind::kNode, PathKind::kUnfinishedNode});
  if (!usable && RequireSource(data, PathKind::kDatabase)) {
    usable = Error{usable.error().code,
                   usable.error().context +
                       "; to serve its keys, start a node in a new directory, and copy them with "
                       "'firn dump --data " +
                       data + " | firn load - --endpoints ADDRESS'"};
  }
  const Result<int> served = usable ? Serve(*loaded, sources) : usable.error();
  return served ? kOk : Fail("serve", served.error());
}

}  // namespace

void AddServeCommand(const Command& firn) {
  const Command serve = firn.Add("serve", "Run a node, standalone or in a cluster", R"(Examples:
  firn serve                                  one node on this machine, data in ./firn-data
  firn serve --data /var/lib/firn --config /etc/firn/firn.toml
  firn serve --data n2 --listen 127.0.0.1:7102 --peer-listen 127.0.0.1:7202 \
    --http-listen 127.0.0.1:7302 --join 127.0.0.1:7101 --bootstrap majority
  FIRN_MEMORY=1GiB firn serve

Flags override environment variables (FIRN_PEER_LISTEN for --peer-listen), which override the
configuration file. `firn config show` prints the effective settings. On SIGTERM or Ctrl-C the node
transfers leadership, finishes the requests in flight, flushes its memtables and exits. A second
signal stops it immediately. SIGHUP reloads the log level and the certificates, but shuts the node
down if its terminal has closed. A signal that is ignored at startup, as under nohup, stays ignored.

The node creates files with mode 0600 and directories with mode 0700, regardless of the umask.

Exit codes: 0 clean shutdown, 1 failure, 2 invalid settings.)");
  AddSettingFlags(serve);
  serve.Run([serve] { return RunServe(SourcesOf(serve)); });
}

}  // namespace firn::cli
