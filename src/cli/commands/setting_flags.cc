// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/setting_flags.h"

#include <cstdio>

#include "cli/common/command_line.h"
#include "env/cgroup.h"
#include "env/posix_file_system.h"
#include "server/config.h"
#include "server/settings.h"

namespace firn::cli {

void AddSettingFlags(CLI::App& app) {
  app.add_option("--config", "TOML configuration file")->option_text("FILE");
  for (const server::Setting& setting : server::Settings()) {
    if (setting.is_secret) {
      continue;
    }
    const std::string value = setting.get(server::Config{});
    const std::string help = std::string(setting.about) + (value.empty() ? "" : " [" + value + "]");
    CLI::Option* option = app.add_option("--" + std::string(setting.name), help);
    option->option_text(std::string(setting.placeholder));
    if (setting.placeholder.empty()) {  // A boolean flag without a value means true.
      option->expected(0, 1)->default_str("true")->option_text("[true|false]");
    }
  }
}

server::ConfigSources SourcesOf(const Command& command) {
  server::Assignments flags;
  for (const server::Setting& setting : server::Settings()) {
    const std::string flag = "--" + std::string(setting.name);
    if (!setting.is_secret && command.Has(flag)) {
      flags.emplace_back(setting.name, command.app()[flag]->as<std::string>());
    }
  }
  return {.flags = flags,
          .environment = server::FirnEnvironment(),
          .file = command.app()["--config"]->as<std::string>(),
          .memory_limit = CgroupMemoryLimit(*PosixFileSystem())};
}

int FailUsage(const std::string& what, const Error& error) {
  std::fprintf(stderr, "firn %s: %s\nfirn %s: see `firn %s --help` for all settings\n",
               what.c_str(), error.context.c_str(), what.c_str(), what.c_str());
  return kUsage;
}

}  // namespace firn::cli
