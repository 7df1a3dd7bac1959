// SPDX-License-Identifier: Apache-2.0
#include "server/config/config_loader.h"

#include <regex.h>
#include <toml++/toml.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/edit_distance.h"
#include "base/text/ascii.h"
#include "base/text/byte_size.h"
#include "db/option_field.h"
#include "env/text_file.h"
#include "env/url.h"
#include "firn/limits.h"
#include "net/endpoint.h"
#include "replica/types/wide_commits.h"
#include "server/config/config.h"
#include "server/config/config_validation.h"
#include "server/config/exposed_ports.h"
#include "server/config/setting_values.h"
#include "server/config/settings.h"

namespace firn::server {

namespace {

// Kubernetes sets variables for each Service in every container. For firn-a on port 7101 they are
// FIRN_A_SERVICE_HOST, FIRN_A_SERVICE_PORT (also suffixed with the port's name),
// FIRN_A_PORT=tcp://10.0.0.1:7101, and FIRN_A_PORT_7101_TCP (also with _PROTO, _PORT and _ADDR).
bool IsServiceLink(const std::string& variable) {
  constexpr const char* kPattern =
      "_(PORT|SERVICE_HOST|SERVICE_PORT_.*|PORT_[0-9]+_(TCP|UDP|SCTP)(_PROTO|_ADDR)?)$";
  regex_t pattern;
  FIRN_CHECK(::regcomp(&pattern, kPattern, REG_EXTENDED | REG_NOSUB) == 0);
  const bool matches = ::regexec(&pattern, variable.c_str(), 0, nullptr, 0) == 0;
  ::regfree(&pattern);
  return matches;
}

// Whether Kubernetes could have set this value. If not, a user may have meant it as a setting.
bool IsValueOfServiceLink(std::string_view variable, std::string_view text) {
  const bool is_url = variable.ends_with("_PORT") && !variable.ends_with("_SERVICE_PORT") &&
                      !variable.contains("_PORT_");
  return !is_url || text.contains("://");
}

constexpr std::string_view kPrefix = "FIRN_";
constexpr std::string_view kDefaultOrigin = "default";
// Read by other parts of the program, and by its tests.
constexpr std::array<std::string_view, 5> kOtherVariables = {"FIRN_CONFIG", "FIRN_ENDPOINTS",
                                                             "FIRN_LEVELDB_BYTEWISE_COMPARATORS",
                                                             "FIRN_PROGRAM", "FIRN_SOAK_MINUTES"};
constexpr std::string_view kClientPrefix = "FIRN_CLIENT_";
const Setting* Find(std::string_view name) {
  const auto settings = Settings();
  const auto found = std::ranges::find(settings, name, &Setting::name);
  return found == settings.end() ? nullptr : &*found;
}

std::string_view NearestTo(std::string_view name) {
  const auto distance = [name](const Setting& known) { return EditDistance(name, known.name); };
  return std::ranges::min_element(Settings(), {}, distance)->name;
}

// Allows one wrong, missing or extra letter, or two swapped ones. A long name may have two errors.
bool IsMisspelling(std::string_view name, std::string_view known) {
  constexpr std::size_t kLongName = 10;
  const bool allows_two = known.size() >= kLongName || std::ranges::is_permutation(name, known);
  return EditDistance(name, known) <= (allows_two ? 2U : 1U);
}

// The inverse of SettingName.
std::string EnvironmentName(std::string_view setting) {
  std::string name = std::string(kPrefix) + text::UpperCase(setting);
  std::ranges::replace(name, '-', '_');
  return name;
}

bool IsForOthers(const std::string& variable) {
  return variable.starts_with(kClientPrefix) ||
         std::ranges::find(kOtherVariables, variable) != kOtherVariables.end();
}

Result<void> Assign(LoadedConfig& loaded, std::string_view name, const std::string& text,
                    const std::string& origin) {
  const Setting* setting = Find(name);
  if (setting == nullptr) {
    return InvalidConfig(origin + ": unknown setting '" + std::string(name) +
                         "'; the closest match is '" + std::string(NearestTo(name)) + "'");
  }
  // `data` is checked with the directory, which may be reachable as "./" and the URL.
  if (const auto url = SplitAtScheme(text);
      url && url->scheme.starts_with("firn") && name != "data") {
    return InvalidConfig(origin + ": " + std::string(name) +
                         ": a cluster's URL is for clients; a node's settings take addresses as "
                         "host:port, and local paths");
  }
  if (Result<void> set = setting->set(loaded.config, text); !set) {
    const bool is_translated = loaded.config.spellings.contains(name);
    return InvalidConfig(origin + ": " + (is_translated ? "" : std::string(name) + ": ") +
                         set.error().context);
  }
  loaded.origins[std::string(name)] = origin;
  return {};
}

// Scripts and other programs use the prefix too, so only a misspelled setting is an error. The
// warning omits the value, which may be a secret.
Result<void> NoteUnknownVariable(LoadedConfig& loaded, const std::string& variable) {
  const std::string name = SettingName(variable);
  const std::string_view nearest = IsMisspelling(name, "config") ? "config" : NearestTo(name);
  if (IsMisspelling(name, nearest)) {
    return InvalidConfig("environment: unknown variable " + variable + "; the closest match is " +
                         EnvironmentName(nearest));
  }
  loaded.warnings.push_back(variable + " is ignored: it is not a setting");
  return {};
}

Result<void> AssignEnvironment(LoadedConfig& loaded, const Assignments& environment) {
  for (const auto& [variable, text] : environment) {
    if (IsForOthers(variable)) {
      continue;
    }
    const std::string name = SettingName(variable);
    if (Find(name) == nullptr && IsServiceLink(variable)) {
      if (!IsValueOfServiceLink(variable, text)) {
        loaded.warnings.emplace_back(variable).append("=").append(text).append(
            " is ignored: it is not a setting, and its name matches a Kubernetes service variable");
      }
      continue;
    }
    if (Find(name) == nullptr || EnvironmentName(name) != variable) {
      FIRN_TRY(NoteUnknownVariable(loaded, variable));
      continue;
    }
    FIRN_TRY(Assign(loaded, name, text, "environment " + variable));
  }
  return {};
}

// Under the name etcd, variables and the keys of a file also arrive as flags.
Result<void> RefuseSecretArgument(const Config& config, const std::string& name) {
  const Setting* const setting = Find(name);
  if (setting == nullptr || !setting->is_secret || !config.NameOf(name, "--").starts_with("--")) {
    return {};
  }
  return InvalidConfig(
      config.NameOf(name, "flag --") + ": other local users can see command lines; set " +
      (config.spellings.contains(name) ? "ETCD_" : "") + EnvironmentName(name) + " instead");
}

// Accepts top-level keys with string, integer or boolean values, and floats where they apply.
Result<void> AssignFile(LoadedConfig& loaded, const std::string& path) {
  const auto error_at = [&path](const toml::source_region& source, const std::string& what) {
    return InvalidConfig(path + " line " + std::to_string(source.begin.line) + ": " + what);
  };
  FIRN_TRY_ASSIGN(const std::string content, ReadTextFile(path));
  toml::table table;
  try {  // The installed library is built to throw.
    table = toml::parse(content);
  } catch (const toml::parse_error& error) {
    return error_at(error.source(), std::string(error.description()));
  }
  for (const auto& [key, node] : table) {
    const Setting* const setting = Find(key.str());
    std::string text;
    if (const auto* string = node.as_string()) {
      text = string->get();
    } else if (const auto* number = node.as_integer()) {
      text = std::to_string(number->get());
    } else if (const auto* boolean = node.as_boolean()) {
      text = FormatBoolean(boolean->get());
    } else if (node.is_floating_point() && setting != nullptr && setting->is_real) {
      text = FormatReal(node.as_floating_point()->get());
    } else {
      return error_at(node.source(),
                      std::string(key.str()) + " is neither a string, an integer nor a boolean");
    }
    FIRN_TRY(Assign(loaded, key.str(), text, "file " + path));
  }
  return {};
}

std::string FileOf(const ConfigSources& sources) {
  const auto is_config = [](const auto& variable) { return variable.first == "FIRN_CONFIG"; };
  const auto found = std::ranges::find_if(sources.environment, is_config);
  return sources.file.empty() && found != sources.environment.end() ? found->second : sources.file;
}

void ShrinkDefault(LoadedConfig& loaded, std::string_view name, std::size_t& value,
                   std::size_t max) {
  if (std::string& origin = loaded.origins.find(name)->second;
      value > max && origin == kDefaultOrigin) {
    value = max;
    origin = "default, reduced to fit memory";
  }
}

// Leaves half of the limit for what these budgets do not count (docs/server/sizing.md).
void FitToContainer(LoadedConfig& loaded, std::uint64_t limit) {
  Config& config = loaded.config;
  const std::size_t quarter = std::max<std::size_t>(limit / 4 >> 20 << 20, 2 * kMemoryMin);
  ShrinkDefault(loaded, "memory", config.engine.memory_budget_bytes, quarter);
  ShrinkDefault(loaded, "request-memory", config.limits.request_memory_bytes, quarter);
  if (config.engine.memory_budget_bytes > limit / 3 * 2) {
    loaded.warnings.push_back(
        config.NameOf("memory") + " " + text::ExactSize(config.engine.memory_budget_bytes) +
        " is too large for the container's limit of " + text::ExactSize(limit) +
        ": lower it or raise the limit, or the kernel may kill the node");
  }
}

// Shrinks defaults that do not fit a small memory budget. etcd's operators set its request limit
// far above any request, so that one is lowered even if it is explicit.
void FitToMemory(LoadedConfig& loaded) {
  Config& config = loaded.config;
  const std::size_t quarter = config.engine.memory_budget_bytes / 4;
  const std::size_t batch_max = quarter > kBatchMargin ? quarter - kBatchMargin : 0;
  ShrinkDefault(loaded, "memtable", config.engine.memtable_bytes, quarter);
  ShrinkDefault(loaded, "value-max", config.limits.value_bytes_max, batch_max);
  ShrinkDefault(loaded, "batch-max", config.limits.batch_bytes_max, batch_max);
  // Applying an operation takes this much beside its bytes, and even a tiny one can grow to that.
  constexpr std::size_t kMemoryPerOperation = 128;
  std::size_t operations = kWideOperationsMax;
  ShrinkDefault(loaded, "batch-operations-max", operations,
                config.engine.memory_budget_bytes / kMemoryPerOperation);
  if (operations < kWideOperationsMax) {
    config.limits.write_operations_max = operations;
  }
  std::size_t& request = config.limits.etcd_request_bytes_max;
  ShrinkDefault(loaded, "etcd-request-max", request, batch_max);
  if (const std::size_t fitting = std::min(batch_max, kValueBytesMax); request > fitting) {
    loaded.warnings.push_back(SpellSettings(
        config, "{etcd-request-max} is lowered to " + text::ExactSize(fitting) +
                    ": a request must fit " +
                    (fitting == kValueBytesMax ? "the largest value" : "a quarter of {memory}")));
    request = fitting;
  }
}

// Default TCP ports would collide with those of another local server, and bypass the permissions of
// the socket.
void FitToSocket(LoadedConfig& loaded) {
  const auto replace_default = [&loaded](const char* name, std::string& value,
                                         const std::string& fitting) {
    if (std::string& origin = loaded.origins.at(name); origin == kDefaultOrigin) {
      value = fitting;
      origin = "default for a Unix socket";
    }
  };
  Config& config = loaded.config;
  replace_default("peer-listen", config.peer_listen,
                  net::UrlOfAddress(config.listen + ".peer", config.peer_port_has_tls()));
  replace_default("http-listen", config.http_listen, "");
}

// An empty flag or variable, as from a script's unset one, must not turn encryption off. A file may
// list every setting with its default.
Result<void> RefuseEmptyArchiveKey(const LoadedConfig& loaded) {
  const ArchiveConfig& archive = loaded.config.archive;
  const std::string& origin = loaded.origins.at("archive-key-file");
  if (archive.url.empty() || !archive.key_file.empty() || origin == kDefaultOrigin ||
      origin.starts_with("file ")) {
    return {};
  }
  return InvalidConfig(origin +
                       " is empty: name the key's file, or remove it to archive in plaintext");
}

}  // namespace

std::string SettingName(std::string_view variable) {
  std::string name = text::LowerCase(variable.substr(variable.find('_') + 1));
  std::ranges::replace(name, '_', '-');
  return name;
}

Assignments FirnEnvironment(std::string_view prefix) {
  Assignments found;
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view text(*entry);
    const std::size_t equals = text.find('=');
    if (text.starts_with(prefix) && equals != std::string_view::npos) {
      found.emplace_back(text.substr(0, equals), text.substr(equals + 1));
    }
  }
  return found;
}

Result<LoadedConfig> LoadConfig(const ConfigSources& sources) {
  LoadedConfig loaded;
  for (const Setting& setting : Settings()) {
    loaded.origins.emplace(setting.name, kDefaultOrigin);
  }
  loaded.config.spellings = sources.spellings;
  loaded.config.tls.policy.rules = sources.certificate_rules;
  loaded.config.peer_tls.policy.rules = sources.certificate_rules;
  for (const auto& [name, text] : sources.defaults) {
    FIRN_TRY(Assign(loaded, name, text, std::string(kDefaultOrigin)));
  }
  if (const std::string file = FileOf(sources); !file.empty()) {
    FIRN_TRY(AssignFile(loaded, file));
  }
  FIRN_TRY(AssignEnvironment(loaded, sources.environment));
  for (const auto& [name, text] : sources.flags) {
    FIRN_TRY(RefuseSecretArgument(loaded.config, name));
    FIRN_TRY(Assign(loaded, name, text, loaded.config.NameOf(name, "flag --")));
  }
  if (sources.memory_limit) {
    FitToContainer(loaded, *sources.memory_limit);
  }
  FitToMemory(loaded);
  if (std::string& origin = loaded.origins.at("tls-client-certificates");
      origin == kDefaultOrigin && !loaded.config.tls.authority.empty()) {
    loaded.config.client_certificates = net::ClientCertificates::kRequired;
    origin = kOriginWithClientCa;
  }
  loaded.config.refuses_endless_tokens = loaded.config.etcd_token_ttl.count() != 0 &&
                                         loaded.origins.at("etcd-token-ttl") != kDefaultOrigin;
  loaded.config.archive.is_retention_named =
      loaded.origins.at("archive-retention") != kDefaultOrigin;
  if (IsLocalServer(loaded.config)) {
    FitToSocket(loaded);
  }
  FIRN_TRY(RefuseEmptyArchiveKey(loaded));
  FIRN_TRY(CheckConfig(loaded.config));
  FIRN_TRY(CheckExposure(loaded.config, loaded.warnings));
  return loaded;
}

}  // namespace firn::server
