// SPDX-License-Identifier: Apache-2.0
#include "cli/server_verbs.h"

#include <fcntl.h>
#include <unistd.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <memory>
#include <optional>
#include <vector>

#include "base/check.h"
#include "base/mutex.h"
#include "cli/atomic_file.h"
#include "cli/commands.h"
#include "env/scheduler.h"
#include "rpc/support/log.h"
#include "rpc/support/whole_file.h"
#include "server/process.h"
#include "server/server.h"

namespace firn::cli {

// --- Argument parsing.
//
// The flags are generated from the settings table.

namespace {

constexpr const char* kServeFooter = R"(Examples:
  firn serve                                  one node on this machine, data in ./firn-data
  firn serve --data /var/lib/firn --config /etc/firn.toml
  firn serve --data n2 --listen 127.0.0.1:7102 --peer-listen 127.0.0.1:7202 \
    --http-listen 127.0.0.1:7302 --join 127.0.0.1:7101
  FIRN_MEMORY=1GiB firn serve

Flags are stronger than the environment (FIRN_ and the name in capitals, with _ for -), that is
stronger than the file, and that than the defaults: `firn config show` tells what holds. Ends with
SIGTERM or Ctrl-C, after it has handed over, answered what was under way and written its memtables.
Exit codes: 0 stopped when told to, 1 failed (standard error says why), 2 the settings make no
sense.)";

constexpr const char* kShowFooter = R"(Examples:
  firn config show
  firn config show --config /etc/firn.toml --memory 1GiB

Prints each setting as the file would have it, and where its value comes from.)";

// Flag values, indexed like the settings table. CLI11 writes to them through pointers.
struct Given {
  std::string file;
  std::vector<std::string> texts;
  std::vector<CLI::Option*> options;  // Null for a secret.

  ServerArguments Arguments() const {
    ServerArguments arguments{.config_file = file, .flags = {}};
    const auto settings = server::Settings();
    for (std::size_t i = 0; i < settings.size(); ++i) {
      if (options[i] != nullptr && options[i]->count() > 0) {
        arguments.flags.emplace_back(settings[i].name, texts[i]);
      }
    }
    return arguments;
  }
};

// A boolean flag without a value means true.
CLI::Option* AddSetting(CLI::App& verb, const server::Setting& setting, std::string& text) {
  const std::string flag = "--" + std::string(setting.name);
  const std::string value = setting.get(server::Config{});
  const std::string about = std::string(setting.about) + (value.empty() ? "" : " [" + value + "]");
  CLI::Option* option = verb.add_option(flag, text, about);
  if (setting.placeholder.empty()) {
    return option->expected(0, 1)->default_str("true")->option_text("[true|false]");
  }
  return option->option_text(std::string(setting.placeholder));
}

void AddSettings(CLI::App& verb, int (*run)(const ServerArguments&), int& exit_code) {
  const auto settings = server::Settings();
  const auto given = std::make_shared<Given>();
  given->texts.resize(settings.size());
  verb.add_option("--config", given->file, "TOML file of settings")->option_text("FILE");
  for (std::size_t i = 0; i < settings.size(); ++i) {
    given->options.push_back(
        settings[i].is_secret ? nullptr : AddSetting(verb, settings[i], given->texts[i]));
  }
  verb.callback([given, run, &exit_code] { exit_code = run(given->Arguments()); });
}

}  // namespace

void AddServerVerbs(CLI::App& app, int& exit_code) {
  CLI::App& serve = *app.add_subcommand("serve", "Run a node: alone, or as part of a cluster");
  serve.footer(kServeFooter);
  AddSettings(serve, RunServe, exit_code);
  CLI::App& config = *app.add_subcommand("config", "Look at the settings of a server");
  config.require_subcommand(1);
  CLI::App& show = *config.add_subcommand("show", "Print each setting and where it comes from");
  show.footer(kShowFooter);
  AddSettings(show, ShowConfig, exit_code);
}

// --- `firn serve`.
//
// The main thread waits for a signal or a fatal error. A watchdog exits the process if shutdown
// takes far too long, for example on a stalled disk.

namespace {

using server::Log;
using server::LogLevel;

// Time allowed for shutdown on top of the drain timeout.
constexpr std::chrono::milliseconds kStopGrace{20'000};
// Descriptors for tables, logs and peers.
constexpr std::size_t kOwnDescriptors = 512;

// The fatal error that stopped the node. Thread-safe.
class Failure {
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

const char* Describe(server::Arrival arrival) {
  switch (arrival) {
    case server::Arrival::kReturned: return "is back";
    case server::Arrival::kFounded: return "is the first of a new cluster";
    case server::Arrival::kJoined: return "has joined its cluster";
  }
  return "";
}

// Returns the TLS flags that a client of this node needs, if any.
std::string ClientOptions(const server::Config& config) {
  if (!config.tls.is_on()) {
    return "";
  }
  std::string authority = config.server_authority;
  for (const std::string& other : {config.peer_tls.authority, config.tls.authority}) {
    authority = authority.empty() ? other : authority;
  }
  std::string options = authority.empty() ? " --tls" : " --tls-ca " + authority;
  if (config.client_certificates == server::ClientCertificates::kRequired) {
    options += " --tls-cert CLIENT.pem --tls-key CLIENT.key";
  }
  return options;
}

// Returns the TLS flags for another node on this machine, which can share the certificate.
std::string NodeOptions(const server::Config& config) {
  std::string options;
  for (const server::Setting& setting : server::Settings()) {
    const std::string value = setting.get(config);
    if (setting.name.find("tls-") != std::string_view::npos &&
        value != setting.get(server::Config{})) {
      options += " --" + std::string(setting.name) + " " + value;
    }
  }
  return options;
}

void Greet(const server::Server& node, const server::Config& config) {
  const server::ServerAddresses& addresses = node.addresses();
  const std::string cluster = FormatId(node.identity().cluster);
  std::printf("node %llu %s, cluster %s, data in %s\n",
              static_cast<unsigned long long>(node.identity().node.value), Describe(node.arrival()),
              cluster.c_str(), config.data.c_str());
  std::printf("  clients  %s%s\n", addresses.client.c_str(), config.tls.is_on() ? "  (TLS)" : "");
  std::printf("  peers    %s%s\n", addresses.peer.c_str(),
              config.peer_tls.is_on() ? "  (TLS)" : "");
  if (!addresses.http.empty()) {
    std::printf("  status   http://%s\n", addresses.http.c_str());
  }
  if (!addresses.etcd.empty()) {
    std::printf("  etcd     %s%s\n", addresses.etcd.c_str(), config.tls.is_on() ? "  (TLS)" : "");
  }
  const std::string client = addresses.client + ClientOptions(config);
  std::printf(
      "Talk to it from another terminal:\n"
      "  firn put --endpoints %s greeting hello\n"
      "  firn get --endpoints %s greeting\n"
      "Add a node:\n"
      "  firn serve --data firn-data-2 --listen 127.0.0.1:0 --peer-listen 127.0.0.1:0 "
      "--http-listen '' --join %s%s\n"
      "Ctrl-C stops this one.\n",
      client.c_str(), client.c_str(), addresses.client.c_str(), NodeOptions(config).c_str());
  std::fflush(stdout);
}

// The file holds no secrets, and is read by processes that wait for the node.
Result<void> WriteReadyFile(const server::Server& node, const std::string& path, mode_t mode) {
  if (path.empty()) {
    return {};
  }
  const server::ServerAddresses& addresses = node.addresses();
  const nlohmann::json ready = {{"cluster", FormatId(node.identity().cluster)},
                                {"node", node.identity().node.value},
                                {"process", ::getpid()},
                                {"client", addresses.client},
                                {"peer", addresses.peer},
                                {"http", addresses.http},
                                {"etcd", addresses.etcd}};
  return server::ReplaceFile(path, ready.dump() + "\n", mode);
}

// Earlier releases left the data world-readable.
void CloseDataDirectory(const std::string& directory) {
  const Result<std::size_t> closed = RestrictToOwner(directory);
  if (!closed) {
    Log(LogLevel::kWarning, "other users may be able to read the data",
        {{"data", directory}, {"why", closed.error().context}});
  } else if (*closed > 0) {
    Log(LogLevel::kInfo, "the data directory was open to other users and is closed now",
        {{"data", directory}, {"changed", std::to_string(*closed)}});
  }
}

void LimitConnections(server::Config& config) {
  const std::size_t descriptors = server::RaiseDescriptorLimit();
  const auto wanted = static_cast<std::size_t>(config.limits.connections_max);
  if (wanted + kOwnDescriptors > descriptors) {
    config.limits.connections_max = static_cast<int>(std::max<std::size_t>(descriptors / 2, 1));
    Log(LogLevel::kWarning, "fewer connections than configured: raise the limit of open files",
        {{"open_files", std::to_string(descriptors)},
         {"connections_max", std::to_string(config.limits.connections_max)}});
  }
}

void Notify(std::string_view state) {
  if (const Result<void> told = server::NotifyServiceManager(state); !told) {
    Log(LogLevel::kWarning, "the service manager was not told", {{"why", told.error().context}});
  }
}

// Exits the process if it is still running after `limit`.
void CutShortAfter(const std::shared_ptr<Scheduler>& scheduler, std::chrono::milliseconds limit) {
  scheduler->Every(limit, [] {
    Log(LogLevel::kError, "the stop takes too long and is cut short");
    ::_exit(kFailed);
  });
}

Result<void> Stop(std::unique_ptr<server::Server> node, const server::Config& config) {
  const std::shared_ptr<Scheduler> watchdog = MakeThreadScheduler();
  CutShortAfter(watchdog, config.drain + kStopGrace);
  Notify("STOPPING=1");
  FIRN_TRY(node->Drain());
  node.reset();
  return {};
}

// Whether the process has a controlling terminal.
bool HasTerminal() {
  const int terminal = ::open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC);
  return terminal >= 0 && ::close(terminal) == 0;
}

void Reload(server::Server& node, const ServerArguments& arguments) {
  const Result<server::LoadedConfig> loaded = LoadServerConfig(arguments);
  const Result<void> read = node.ReadCertificates();
  if (loaded) {
    server::SetLogLevel(loaded->config.log_level);
  }
  if (!loaded) {
    Log(LogLevel::kError, "not all could be read again, what holds goes on to hold",
        {{"why", loaded.error().context}});
  }
  if (!read) {
    Log(LogLevel::kError, "certificates could not be read again", {{"why", read.error().context}});
  }
  if (!loaded || !read) {
    return;
  }
  Log(LogLevel::kInfo, "certificates and log level were read again");
}

// Returns when the node should stop. SIGHUP triggers a reload, unless it means that the controlling
// terminal has hung up.
void AwaitEnd(server::StopSignals& signals, server::Server& node,
              const ServerArguments& arguments) {
  const bool had_terminal = HasTerminal();
  while (signals.Await().signal == SIGHUP && (!had_terminal || HasTerminal())) {
    Reload(node, arguments);
  }
}

Result<void> Serve(server::Config config, const ServerArguments& arguments) {
  constexpr mode_t kReadable = 0644;
  const mode_t ready_file_mode = kReadable & ~KeepNewFilesPrivate();
  CloseDataDirectory(config.data);
  FIRN_TRY_ASSIGN(server::StopSignals signals,
                  server::StopSignals::Install(server::StopSignals::Hangup::kReloads));
  LimitConnections(config);
  Failure failure;
  FIRN_TRY_ASSIGN(
      std::unique_ptr<server::Server> node,
      server::Server::Start(config, {.on_failure =
                                         [&](const Error& error) {
                                           failure.Set(error);
                                           signals.Raise();
                                         },
                                     .is_stopping = [&] { return signals.HasReason(); }}));
  FIRN_TRY(WriteReadyFile(*node, config.ready_file, ready_file_mode));
  Greet(*node, config);
  Log(LogLevel::kInfo, "serving",
      {{"node", std::to_string(node->identity().node.value)},
       {"cluster", FormatId(node->identity().cluster)},
       {"clients", node->addresses().client},
       {"peers", node->addresses().peer},
       {"data", config.data}});
  Notify("READY=1");
  AwaitEnd(signals, *node, arguments);
  if (const std::optional<Error> error = failure.Get()) {
    const std::shared_ptr<Scheduler> watchdog = MakeThreadScheduler();
    CutShortAfter(watchdog, kStopGrace);
    Log(LogLevel::kError, "the node cannot go on", {{"why", error->Describe()}});
    node.reset();
    return *error;
  }
  Log(LogLevel::kInfo, "stopping", {{"within", std::to_string(config.drain.count()) + "ms"}});
  FIRN_TRY(Stop(std::move(node), config));
  Log(LogLevel::kInfo, "stopped");
  return {};
}

}  // namespace

int RunServe(const ServerArguments& arguments) {
  Result<server::LoadedConfig> loaded = LoadServerConfig(arguments);
  if (!loaded) {
    return FailUsage("serve", loaded.error());
  }
  server::SetLogLevel(loaded->config.log_level);
  for (const std::string& warning : loaded->warnings) {
    Log(LogLevel::kWarning, "settings", {{"what", warning}});
  }
  const Result<void> served = Serve(loaded->config, arguments);
  return served ? kOk : Fail("serve", served.error());
}

// --- `firn config show`.

namespace {

// Formats a setting in config file syntax, with secrets redacted.
std::string LineOf(const server::Setting& setting, const server::Config& config) {
  const std::string value = setting.get(config);
  return std::string(setting.name) + " = \"" +
         (setting.is_secret && !value.empty() ? "(hidden)" : value) + "\"";
}

}  // namespace

Result<server::LoadedConfig> LoadServerConfig(const ServerArguments& arguments) {
  return server::LoadConfig({.flags = arguments.flags,
                             .environment = server::FirnEnvironment(),
                             .file = arguments.config_file});
}

int FailUsage(const std::string& what, const Error& error) {
  std::fprintf(stderr, "firn %s: %s\nfirn %s: see `firn %s --help` for all settings\n",
               what.c_str(), error.context.c_str(), what.c_str(), what.c_str());
  return kUsage;
}

int ShowConfig(const ServerArguments& arguments) {
  const Result<server::LoadedConfig> loaded = LoadServerConfig(arguments);
  if (!loaded) {
    return FailUsage("config show", loaded.error());
  }
  for (const std::string& warning : loaded->warnings) {
    std::fprintf(stderr, "firn config show: %s\n", warning.c_str());
  }
  std::size_t width = 0;
  for (const server::Setting& setting : server::Settings()) {
    width = std::max(width, LineOf(setting, loaded->config).size());
  }
  for (const server::Setting& setting : server::Settings()) {
    std::printf("%-*s  # %s\n", static_cast<int>(width), LineOf(setting, loaded->config).c_str(),
                loaded->origins.find(setting.name)->second.c_str());
  }
  return kOk;
}

}  // namespace firn::cli
