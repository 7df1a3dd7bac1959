// SPDX-License-Identifier: Apache-2.0
//
// `firn config show` prints the effective settings of a server.
#include "cli/commands/config_show.h"

#include <algorithm>
#include <cstdio>

#include "base/text/url_secrets.h"
#include "cli/commands/commands.h"
#include "cli/commands/setting_flags.h"
#include "cli/common/command_line.h"
#include "cli/common/notation.h"
#include "json/json_value.h"
#include "server/config/config.h"
#include "server/config/settings.h"

namespace firn::cli {

namespace {

// Formats a setting in config file syntax, with secrets redacted. TOML accepts JSON's strings.
std::string FormatSetting(const server::Setting& setting, const server::Config& config) {
  const std::string value = setting.get(config);
  return std::string(setting.name) + " = " +
         JsonValue(setting.is_secret && !value.empty() ? "(hidden)" : text::HideUrlSecrets(value))
             .Text();
}

}  // namespace

int ShowConfig(const server::ConfigSources& sources) {
  const Result<server::LoadedConfig> loaded = server::LoadConfig(sources);
  if (!loaded) {
    return FailUsage("config show", loaded.error());
  }
  for (const std::string& warning : loaded->warnings) {
    std::fprintf(stderr, "firn config show: %s\n", EscapeMessage(warning).c_str());
  }
  std::size_t width = 0;
  for (const server::Setting& setting : server::Settings()) {
    width = std::max(width, FormatSetting(setting, loaded->config).size());
  }
  for (const server::Setting& setting : server::Settings()) {
    std::printf("%-*s  # %s\n", static_cast<int>(width),
                FormatSetting(setting, loaded->config).c_str(),
                EscapeMessage(loaded->origins.find(setting.name)->second).c_str());
  }
  return kOk;
}

void AddConfigCommand(const Command& firn) {
  const Command config = firn.Add("config", "Inspect the server configuration");
  const Command show = config.Add("show", "Print the effective settings", R"(Examples:
  firn config show
  firn config show --config /etc/firn/firn.toml --memory 1GiB

Prints each setting in configuration file syntax, with the source of its value.)");
  AddSettingFlags(show);
  show.Run([show] { return ShowConfig(SourcesOf(show)); });
}

}  // namespace firn::cli
