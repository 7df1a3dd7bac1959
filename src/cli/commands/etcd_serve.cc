// SPDX-License-Identifier: Apache-2.0
//
// `firn etcd serve` runs the node of `firn serve` with etcd's flags.
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <vector>

#include "cli/commands/commands.h"
#include "cli/commands/config_show.h"
#include "cli/commands/serve.h"
#include "cli/commands/setting_flags.h"
#include "cli/common/command_line.h"
#include "cli/common/error_report.h"
#include "cli/common/paths.h"
#include "cli/etcd/etcd_flags.h"
#include "net/log.h"
#include "server/etcd/etcd_version.h"

namespace firn::cli {

namespace {

// Does not read FIRN_* variables: those of the container image would open additional ports.
int ServeAsEtcd(const std::vector<std::string>& arguments) {
  const auto invocation = TranslateEtcdFlags(arguments, server::FirnEnvironment("ETCD_"));
  if (!invocation) {
    return FailUsage("etcd serve", invocation.error());
  }
  if (invocation->action == EtcdInvocation::Action::kVersion) {
    std::printf("etcd Version: %s\nFirn Version: " FIRN_VERSION "\n", server::kEtcdVersion);
    return kOk;
  }
  for (const auto& [name, why] : invocation->ignored) {
    net::Log(net::LogLevel::kWarning, "ignoring", {{"what", name}, {"why", why}});
  }
  const server::ConfigSources& sources = invocation->sources;
  Result<server::LoadedConfig> loaded = server::LoadConfig(sources);
  if (!loaded) {
    return FailUsage("etcd serve", loaded.error());
  }
  if (const server::ArchiveConfig& archive = loaded->config.archive;
      !archive.url.empty() && archive.key_file.empty() &&
      std::getenv("FIRN_ARCHIVE_KEY_FILE") != nullptr) {
    return FailUsage("etcd serve",
                     Error{ErrorCode::kInvalidArgument,
                           "FIRN_ARCHIVE_KEY_FILE does not apply with etcd's flags, so the archive "
                           "would be plaintext: pass --firn-archive-key-file"});
  }
  if (invocation->action == EtcdInvocation::Action::kDryRun) {
    return ShowConfig(sources);
  }
  loaded->config.acts_as_etcd = true;
  loaded->config.keeps_peer_address = invocation->keeps_peer_address;
  net::SetLogLevel(loaded->config.log_level);
  const auto lock = PrepareEtcdDataDirectory(invocation->data, loaded->config);
  if (!lock) {
    return Fail("etcd serve", lock.error());
  }
  const Result<int> signal = Serve(*loaded, sources);
  if (!signal) {
    return Fail("etcd serve", signal.error());
  }
  if (*signal != 0 && ::getpid() != 1) {  // After a clean shutdown, etcd dies of its signal.
    static_cast<void>(std::signal(*signal, SIG_DFL));
    static_cast<void>(std::raise(*signal));
  }
  return kOk;
}

}  // namespace

std::optional<int> RunIfEtcdServe(const std::string& program, std::vector<std::string>& arguments) {
  if (SplitPath(program).name == "etcd") {
    arguments.insert(arguments.begin(), {"etcd", "serve"});
  }
  if (arguments.size() < 2 || arguments[0] != "etcd" || arguments[1] != "serve") {
    return std::nullopt;
  }
  const auto is_help = [](const std::string& word) {
    return word == "-h" || word == "-help" || word == "--help";
  };
  if (std::ranges::any_of(arguments, is_help)) {
    arguments = {"etcd", "serve", "--help"};
    return std::nullopt;
  }
  return ServeAsEtcd({arguments.begin() + 2, arguments.end()});
}

void AddEtcdServeCommand(const Command& parent) {
  // Only for the help: RunIfEtcdServe parses and runs this command.
  const Command serve = parent.Add("serve", "Run a node with etcd's flags", R"(Examples:
  firn etcd serve                             clients on localhost:2379, data in ./default.etcd
  firn etcd serve --config-file /etc/etcd/etcd.yaml --dry-run
  firn etcd serve --data-dir /var/lib/etcd --auto-compaction-retention 1h --firn-memory 1GiB

Accepts the flags, ETCD_* variables and configuration file of etcd 3.4 to 3.7. A link named etcd
runs this command too. Flags without a meaning in Firn are logged and ignored; unsupported ones are
refused. Pass any setting of `firn serve` as --firn-NAME. FIRN_* variables are not read.)");
  serve.Flag("--dry-run", "Print the resulting Firn settings and exit");
  serve.Flag("--version", "Print the etcd version that Firn reports");
}

}  // namespace firn::cli
