// SPDX-License-Identifier: Apache-2.0
#include "server/config.h"

#include "base/duration.h"

#define TOML_EXCEPTIONS 0
#include <regex.h>
#include <toml++/toml.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/edit_distance.h"
#include "base/saved_text.h"
#include "db/open.h"
#include "env/posix_file_system.h"
#include "firn/limits.h"
#include "net/socket.h"
#include "replica/command.h"
#include "server/bootstrap.h"

namespace firn::server {
namespace {

Error InvalidConfig(const std::string& what) { return {ErrorCode::kInvalidArgument, what}; }

// --- Exposed ports.
//
// A port that other machines can reach without TLS requires --insecure and is logged at startup.

struct Listener {
  std::string_view setting;
  std::string address;
  bool has_tls;
  // False for the status pages: they never had TLS or auth, and existing setups must still start.
  bool requires_insecure;
  std::string_view risk;
};

bool IsLoopback(std::string_view address) {
  const std::string_view host = address.substr(0, address.rfind(':'));
  return host == "localhost" || host == "[::1]" ||
         (host.starts_with("127.") && host.find_first_not_of("0123456789.") == host.npos);
}

// Returns the first address of the listener that other machines can reach without TLS, or "".
std::string ExposedAddress(const Listener& listener) {
  for (const std::string& address : ListItems(listener.address)) {
    if ((!listener.has_tls || address.starts_with("http://")) &&
        !IsLoopback(StripHttpScheme(address))) {
      return address;
    }
  }
  return "";
}

Result<void> CheckMetricsUrls(const Config& config, std::vector<std::string>& warnings) {
  for (const std::string& url : SplitAddresses(config.etcd_metrics_listen)) {
    const std::string setting = "etcd-metrics-listen " + url;
    const bool has_tls = url.starts_with("https:");
    if (config.etcd_listen.empty()) {
      return InvalidConfig(setting + " requires the etcd API: set etcd-listen");
    }
    if (has_tls && !config.tls.is_on()) {
      return InvalidConfig(setting + " requires TLS: set tls-certificate and tls-key, or use http");
    }
    if (!has_tls && !IsLoopback(url.substr(url.rfind('/') + 1))) {
      warnings.push_back(setting + " exposes metrics to other machines without authentication");
    }
  }
  return {};
}

// Adds one warning per exposed port.
Result<void> CheckExposure(const Config& config, std::vector<std::string>& warnings) {
  FIRN_TRY(CheckMetricsUrls(config, warnings));
  constexpr std::string_view kClients =
      "without TLS: passwords, tokens and data are sent in plain text, and unless auth is enabled, "
      "anyone can read and write all keys";
  const Listener listeners[] = {
      {"listen", config.listen, config.tls.is_on(), true, kClients},
      {"etcd-listen", config.etcd_listen, config.tls.is_on(), true, kClients},
      {"etcd-http-listen", config.etcd_http_listen, config.tls.is_on(), true, kClients},
      {"peer-listen", config.peer_listen,
       config.peer_tls.is_on() && !config.peer_tls.policy.trusts_any_issuer, true,
       "without peer certificates: anyone can impersonate a member and read or change all data, "
       "even with auth enabled"},
      {"http-listen", config.http_listen, false, false,
       "without authentication: its pages expose metrics and the addresses of all members"}};
  for (const Listener& listener : listeners) {
    const std::string address = ExposedAddress(listener);
    if (address.empty()) {
      continue;
    }
    const std::string exposed =
        std::string(listener.setting) + " " + address + " can be reached from other machines ";
    if (listener.requires_insecure && !config.insecure) {
      return InvalidConfig(
          exposed + "without TLS: configure certificates, or pass --insecure on a trusted network");
    }
    warnings.push_back(exposed + std::string(listener.risk));
  }
  return {};
}

// --- Kubernetes service links.
//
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
                      variable.find("_PORT_") == std::string_view::npos;
  return !is_url || text.find("://") != std::string_view::npos;
}

// --- Loading and validation.

constexpr std::string_view kPrefix = "FIRN_";
constexpr std::string_view kDefaultOrigin = "default";
// Read by other parts of the program, and by its tests.
constexpr std::array<std::string_view, 5> kOtherVariables = {"FIRN_CONFIG", "FIRN_ENDPOINTS",
                                                             "FIRN_LEVELDB_BYTEWISE_COMPARATORS",
                                                             "FIRN_PROGRAM", "FIRN_SOAK_MINUTES"};
constexpr std::string_view kClientPrefix = "FIRN_CLIENT_";
// A batch plus this overhead must fit in a quarter of the memory budget.
constexpr std::size_t kBatchMargin = std::size_t{512} << 10;
constexpr std::size_t kMemoryMin = std::size_t{8} << 20;
constexpr std::size_t kPageMin = std::size_t{1} << 10;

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
  std::string name(kPrefix);
  for (const char c : setting) {
    name += c == '-' ? '_' : (c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c);
  }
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
  if (Result<void> set = setting->set(loaded.config, text); !set) {
    return InvalidConfig(origin + ": " + std::string(name) + ": " + set.error().context);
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

// Accepts top-level keys with string, integer or boolean values.
Result<void> AssignFile(LoadedConfig& loaded, const std::string& path) {
  const auto error_at = [&path](const toml::source_region& source, const std::string& what) {
    return InvalidConfig(path + " line " + std::to_string(source.begin.line) + ": " + what);
  };
  FIRN_TRY_ASSIGN(const std::string content, ReadWholeFile(*PosixFileSystem(), path));
  const toml::parse_result parsed = toml::parse(DecodeSavedText(content));
  if (!parsed) {
    return error_at(parsed.error().source(), std::string(parsed.error().description()));
  }
  for (const auto& [key, node] : parsed.table()) {
    std::string text;
    if (const auto* string = node.as_string()) {
      text = string->get();
    } else if (const auto* number = node.as_integer()) {
      text = std::to_string(number->get());
    } else if (const auto* boolean = node.as_boolean()) {
      text = boolean->get() ? "true" : "false";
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

// Shrinks defaults that do not fit a small memory budget.
void FitToMemory(LoadedConfig& loaded) {
  const std::size_t quarter = loaded.config.engine.memory_budget_bytes / 4;
  const std::size_t batch_max = quarter > kBatchMargin ? quarter - kBatchMargin : 0;
  const auto shrink = [&loaded](std::string_view name, std::size_t& value, std::size_t max) {
    if (value > max && loaded.origins.find(name)->second == kDefaultOrigin) {
      value = max;
      loaded.origins[std::string(name)] = "default, reduced to fit memory";
    }
  };
  Config& config = loaded.config;
  shrink("memtable", config.engine.memtable_bytes, quarter);
  shrink("value-max", config.limits.value_bytes_max, batch_max);
  shrink("batch-max", config.limits.batch_bytes_max, batch_max);
  shrink("etcd-request-max", config.limits.etcd_request_bytes_max, config.limits.batch_bytes_max);
}

Result<void> CheckTls(const TlsFiles& tls, const std::string& prefix) {
  if (tls.is_on() == tls.key.empty()) {
    return InvalidConfig(prefix + "-certificate and " + prefix + "-key must be set together");
  }
  return {};
}

// A wildcard address cannot be advertised.
Result<void> CheckAdvertisedAddress(const std::string& prefix, const std::string& address,
                                    const std::string& advertised) {
  const std::string host = address.substr(0, address.rfind(':'));
  if (advertised.empty() && (host == "0.0.0.0" || host == "[::]" || host == "*")) {
    return InvalidConfig(prefix + "listen " + address + " is a wildcard address: set " + prefix +
                         "advertise to the address that others should connect to");
  }
  return {};
}

Result<void> CheckEtcdAddresses(const Config& config) {
  for (const std::string& address : ListItems(config.etcd_listen)) {
    FIRN_TRY(CheckAdvertisedAddress("etcd-", StripHttpScheme(address), config.etcd_advertise));
  }
  if (config.etcd_listen.empty() && !config.etcd_http_listen.empty()) {
    return InvalidConfig("etcd-http-listen needs etcd-listen");
  }
  if (!config.tls.is_on() &&
      (config.etcd_listen + config.etcd_http_listen).find("https://") != std::string::npos) {
    return InvalidConfig("an https address for the etcd API needs tls-certificate and tls-key");
  }
  return {};
}

// Rejects restrictions that would have no effect.
Result<void> CheckTlsPolicies(const Config& config) {
  const auto restricts = [](const TlsPolicy& policy) {
    return !(policy.crl + policy.allowed_names + policy.allowed_hosts).empty();
  };
  if (restricts(config.tls.policy) && config.client_certificates == ClientCertificates::kIgnored) {
    return InvalidConfig("tls-crl and tls-allowed-hosts need tls-client-certificates");
  }
  const TlsFiles& peer = config.peer_tls;
  if (peer.is_on() && peer.authority.empty() && !peer.policy.trusts_any_issuer) {
    return InvalidConfig("peer-tls-ca is missing: it is required to verify peer certificates");
  }
  if (peer.policy.trusts_any_issuer && !peer.authority.empty()) {
    return InvalidConfig("peer-tls-unverified and peer-tls-ca exclude each other");
  }
  if (restricts(peer.policy) && (!peer.is_on() || peer.authority.empty())) {
    return InvalidConfig("peer-tls-crl and peer-tls-allowed-* need peer TLS with peer-tls-ca");
  }
  return {};
}

Result<void> CheckLimits(const Config& config) {
  const Limits& limits = config.limits;
  const std::size_t quarter = config.engine.memory_budget_bytes / 4;
  if (config.engine.memory_budget_bytes < kMemoryMin) {
    return InvalidConfig("memory " + FormatBytes(config.engine.memory_budget_bytes) +
                         ": must be at least " + FormatBytes(kMemoryMin));
  }
  if (limits.value_bytes_max > kValueBytesMax || limits.batch_bytes_max > kBatchBytesMax) {
    return InvalidConfig("value-max must be at most " + FormatBytes(kValueBytesMax) +
                         ", and batch-max at most " + FormatBytes(kBatchBytesMax));
  }
  const std::size_t largest = std::max(limits.value_bytes_max, limits.batch_bytes_max);
  if (largest == 0 || largest + kBatchMargin > quarter) {
    return InvalidConfig("value-max " + FormatBytes(limits.value_bytes_max) + " and batch-max " +
                         FormatBytes(limits.batch_bytes_max) + ": must be positive and at least " +
                         FormatBytes(kBatchMargin) + " below a quarter of memory, which is " +
                         FormatBytes(quarter));
  }
  constexpr std::size_t kOperationsMax = kGroupOperationsMax - 1'000;
  if (limits.batch_operations_max == 0 || limits.batch_operations_max > kOperationsMax) {
    return InvalidConfig("batch-operations-max must be between 1 and " +
                         std::to_string(kOperationsMax));
  }
  if (limits.etcd_request_bytes_max == 0 ||
      limits.etcd_request_bytes_max > limits.batch_bytes_max) {
    return InvalidConfig("etcd-request-max " + FormatBytes(limits.etcd_request_bytes_max) +
                         ": must be between 1 and batch-max, which is " +
                         FormatBytes(limits.batch_bytes_max));
  }
  constexpr int kEtcdOperationsMax = 10'000;
  if (limits.etcd_operations_max < 1 || limits.etcd_operations_max > kEtcdOperationsMax) {
    return InvalidConfig("etcd-operations-max must be between 1 and " +
                         std::to_string(kEtcdOperationsMax));
  }
  constexpr std::uint64_t kElectionTicksMin = 5;
  if (config.election_ticks < kElectionTicksMin) {
    return InvalidConfig("election-ticks must be at least " + std::to_string(kElectionTicksMin));
  }
  if (limits.page_bytes_max < kPageMin) {
    return InvalidConfig("page-max must be at least " + FormatBytes(kPageMin));
  }
  if (limits.connections_max < 1 || limits.streams_max < 1 || limits.scans_max < 1) {
    return InvalidConfig("connections-max, streams-max and scans-max must be at least 1");
  }
  return {};
}

// Runs the engine's validation and translates option names to setting names.
Result<void> CheckEngine(Options options) {
  options.wal = false;  // The Raft log replaces the WAL.
  const Result<void> checked = CheckOptions(options);
  if (checked) {
    return {};
  }
  std::string text = checked.error().context;
  for (const auto& [option, setting] :
       {std::pair{"memory_budget_bytes", "memory"}, std::pair{"memtable_bytes", "memtable"},
        std::pair{"level0_tables_max", "level0-tables"}}) {
    for (std::size_t at = 0; (at = text.find(option)) != std::string::npos;) {
      text.replace(at, std::string_view(option).size(), setting);
    }
  }
  constexpr std::string_view kOption = "option ";
  return InvalidConfig(text.starts_with(kOption) ? text.substr(kOption.size()) : text);
}

Result<void> CheckConfig(const Config& config) {
  if (config.data.empty()) {
    return InvalidConfig("data is empty: specify a directory");
  }
  if (config.listen.empty() || config.peer_listen.empty()) {
    return InvalidConfig("listen and peer-listen must be set to host:port");
  }
  FIRN_TRY(CheckAdvertisedAddress("", config.listen, config.advertise));
  FIRN_TRY(CheckAdvertisedAddress("peer-", config.peer_listen, config.peer_advertise));
  FIRN_TRY(CheckEtcdAddresses(config));
  FIRN_TRY(CheckTls(config.tls, "tls"));
  FIRN_TRY(CheckTls(config.peer_tls, "peer-tls"));
  FIRN_TRY(CheckTlsPolicies(config));
  if (config.client_certificates != ClientCertificates::kIgnored &&
      (!config.tls.is_on() || config.tls.authority.empty())) {
    return InvalidConfig(
        "tls-client-certificates needs tls-certificate, tls-key and tls-client-ca");
  }
  constexpr std::chrono::milliseconds kProgressMin{100};
  if (config.etcd_progress < kProgressMin) {
    return InvalidConfig("etcd-progress " + FormatDuration(config.etcd_progress) +
                         ": must be at least " + FormatDuration(kProgressMin));
  }
  constexpr std::chrono::milliseconds kTickMin{5};
  constexpr std::chrono::milliseconds kTickMax{5'000};
  if (config.tick < kTickMin || config.tick > kTickMax) {
    return InvalidConfig("tick " + FormatDuration(config.tick) + ": must be from " +
                         FormatDuration(kTickMin) + " to " + FormatDuration(kTickMax));
  }
  FIRN_TRY(CheckLimits(config));
  return CheckEngine(config.engine);
}

}  // namespace

std::string SettingName(std::string_view variable) {
  std::string name(variable.substr(variable.find('_') + 1));
  for (char& c : name) {
    c = c == '_' ? '-' : (c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c);
  }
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
  if (const std::string file = FileOf(sources); !file.empty()) {
    FIRN_TRY(AssignFile(loaded, file));
  }
  FIRN_TRY(AssignEnvironment(loaded, sources.environment));
  for (const auto& [name, text] : sources.flags) {
    if (const Setting* setting = Find(name); setting != nullptr && setting->is_secret) {
      return InvalidConfig("flag --" + name + ": other local users can see command lines; set " +
                           EnvironmentName(name) + " instead");
    }
    FIRN_TRY(Assign(loaded, name, text, "flag --" + name));
  }
  FitToMemory(loaded);
  FIRN_TRY(CheckConfig(loaded.config));
  FIRN_TRY(CheckExposure(loaded.config, loaded.warnings));
  return loaded;
}

}  // namespace firn::server
