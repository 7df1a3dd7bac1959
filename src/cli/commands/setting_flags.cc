// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/setting_flags.h"

#include <cstdio>

#include "cli/common/command_line.h"
#include "cli/common/notation.h"
#include "env/cgroup.h"
#include "env/posix_file_system.h"
#include "server/config/config.h"
#include "server/config/settings.h"

namespace firn::cli {

void AddSettingFlags(const Command& command) {
  command.Unbound("--config", "TOML configuration file").Placeholder("FILE");
  for (const server::Setting& setting : server::Settings()) {
    if (setting.is_secret) {
      continue;
    }
    const std::string value = setting.get(server::Config{});
    const std::string help = std::string(setting.about) + (value.empty() ? "" : " [" + value + "]");
    const Argument option = command.Unbound("--" + std::string(setting.name), help);
    option.Placeholder(std::string(setting.placeholder));
    if (setting.placeholder.empty()) {  // A boolean flag without a value means true.
      option.ImplicitValue("true").Placeholder("[true|false]");
    }
  }
}

server::ConfigSources SourcesOf(const Command& command) {
  server::Assignments flags;
  for (const server::Setting& setting : server::Settings()) {
    const std::string flag = "--" + std::string(setting.name);
    if (!setting.is_secret && command.Has(flag)) {
      flags.emplace_back(setting.name, command.argument(flag).text());
    }
  }
  return {.flags = flags,
          .environment = server::FirnEnvironment(),
          .file = command.argument("--config").text(),
          .memory_limit = CgroupMemoryLimit(*PosixFileSystem())};
}

int FailUsage(const std::string& what, const Error& error) {
  std::fprintf(stderr, "firn %s: %s\nfirn %s: see `firn %s --help` for all settings\n",
               what.c_str(), EscapeMessage(error.context).c_str(), what.c_str(), what.c_str());
  return kUsage;
}

}  // namespace firn::cli
