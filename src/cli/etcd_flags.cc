// SPDX-License-Identifier: Apache-2.0
#include "cli/etcd_flags.h"

#include <sys/mman.h>
#include <unistd.h>
#include <yaml.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/duration.h"
#include "env/posix_file_system.h"
#include "net/socket.h"
#include "net/tls/certificates.h"
#include "server/setting_values.h"
#include "server/settings.h"

namespace firn::cli {
namespace {

using server::ListItems;

Error BadFlag(const std::string& why) { return {ErrorCode::kInvalidArgument, why}; }

// --- Values in Go's syntax.

bool IsAmong(const std::string& word, std::string_view words) {
  return std::ranges::count(ListItems(words, ' '), word) > 0;
}

Result<std::int64_t> ParseGoInteger(const std::string& text) {
  std::string digits = text;
  std::erase(digits, '_');
  char* end = nullptr;
  errno = 0;
  const std::int64_t number = std::strtoll(digits.c_str(), &end, 0);
  if (digits.empty() || *end != '\0' || errno != 0) {
    return BadFlag("'" + text + "' is not an integer");
  }
  return number;
}

// Parses "1h30m" or "1.5s" into milliseconds.
Result<std::int64_t> ParseGoDuration(const std::string& text) {
  constexpr std::chrono::milliseconds kMax{8'999'999'999'999};  // Fits in 64 bits as nanoseconds.
  if (const auto duration = ParseDuration(text, DurationSyntax::kGo, kMax)) {
    return duration->count();
  }
  return BadFlag("'" + text + "' is not a duration: use a value like 500ms, 5s or 1h30m");
}

// Each of these converts a flag's value into a setting's, or into "" to keep the default.

Result<std::string> Verbatim(const std::string& text) { return text; }

template <std::int64_t Max = INT64_MAX>
Result<std::string> AsLimit(const std::string& text) {
  FIRN_TRY_ASSIGN(const std::int64_t number, ParseGoInteger(text));
  return number > 0 ? std::to_string(std::min(number, Max)) : "";
}

Result<std::string> AsSeconds(const std::string& text) {
  FIRN_TRY_ASSIGN(const std::string seconds, AsLimit(text));
  return seconds.empty() ? "" : seconds + "s";
}

// The configuration file has nanoseconds without a unit.
Result<std::string> AsProgressInterval(const std::string& text) {
  constexpr std::int64_t kMillisecondsMin = 100;
  FIRN_TRY_ASSIGN(const std::int64_t interval,
                  ParseGoDuration(ParseGoInteger(text) ? text + "ns" : text));
  return interval == 0 ? "" : std::to_string(std::max(interval, kMillisecondsMin)) + "ms";
}

Result<std::string> AsLogLevel(const std::string& text) {
  if (IsAmong(text, "dpanic panic fatal")) {
    return std::string("error");
  }
  return text == "debug" ? "info" : text == "warn" ? "warning" : text;
}

Result<std::string> AsDurability(const std::string& skips_sync) {
  return std::string(skips_sync == "true" ? "process" : "disk");
}

Result<std::string> AsUrls(const std::string& text) {
  for (const std::string& url : ListItems(text)) {
    if (url.starts_with("unix")) {
      return BadFlag("Unix sockets are not supported: use a loopback address instead of " + url);
    }
    const std::string address = server::StripHttpScheme(url);
    if (address == url || !server::CheckAddress(address)) {
      return BadFlag("'" + url + "' is not a URL like http://host:port or https://host:port");
    }
  }
  return text;
}

// Go listens on both IPv4 and IPv6 for any wildcard.
Result<std::string> AsListenUrls(const std::string& text) {
  std::string urls = text;
  for (const std::string_view wildcard : {"//0.0.0.0:", "//[::]:", "//:"}) {
    for (std::size_t at = 0; (at = urls.find(wildcard)) != std::string::npos;) {
      urls.replace(at, wildcard.size(), "//*:");
    }
  }
  return AsUrls(urls);
}

Result<std::string> AsPeerAddress(const std::string& text) {
  FIRN_TRY(AsUrls(text));
  if (text.find_first_of(", \t\n") != std::string::npos) {
    return BadFlag("a member has one peer URL: keep the one that the other members use");
  }
  return server::StripHttpScheme(text);
}

// --- The table of flags.

struct EtcdFlags {
  enum Treatment : std::uint8_t {
    kSetting,   // `text` is the setting.
    kCombined,  // FlagTranslator evaluates it together with other flags.
    kIgnored,   // `text` is the reason.
    kRefused,   // `text` is the reason.
  };
  Treatment treatment;
  std::string_view names;  // Separated by spaces. A trailing "?" marks a boolean.
  std::string_view text{};
  Result<std::string> (*convert)(const std::string&) = Verbatim;
  std::string_view harmless = "false";  // Values that are not refused.
};

std::span<const EtcdFlags> EtcdFlagTable() {
  using enum EtcdFlags::Treatment;
  static constexpr EtcdFlags kTable[] = {
      {kSetting, "name", "name"},
      {kSetting, "data-dir", "data"},
      {kSetting, "listen-client-urls", "etcd-listen", AsListenUrls},
      {kSetting, "listen-client-http-urls", "etcd-http-listen", AsListenUrls},
      {kSetting, "advertise-client-urls", "etcd-advertise", AsUrls},
      {kSetting, "listen-metrics-urls", "etcd-metrics-listen", AsListenUrls},
      {kSetting, "listen-peer-urls", "peer-listen", AsPeerAddress},
      {kSetting, "initial-advertise-peer-urls", "peer-advertise", AsPeerAddress},
      {kSetting, "initial-cluster", "initial-cluster"},
      {kSetting, "initial-cluster-state", "initial-cluster-state"},
      {kSetting, "initial-cluster-token", "initial-cluster-token"},
      {kSetting, "quota-backend-bytes", "etcd-quota", AsLimit<>},
      {kSetting, "max-request-bytes", "etcd-request-max", AsLimit<>},
      {kSetting, "max-txn-ops", "etcd-operations-max", AsLimit<>},
      {kSetting, "max-concurrent-streams", "etcd-streams-max", AsLimit<1'000'000>},
      {kSetting, "watch-progress-notify-interval", "etcd-progress", AsProgressInterval},
      {kSetting, "enable-grpc-gateway?", "etcd-gateway"},
      {kSetting, "auth-token", "etcd-auth-token"},
      {kSetting, "auth-token-ttl", "etcd-token-ttl", AsSeconds},
      {kSetting, "log-level", "log-level", AsLogLevel},
      {kSetting, "unsafe-no-fsync?", "durability", AsDurability},
      {kSetting, "cert-file", "tls-certificate"},
      {kSetting, "key-file", "tls-key"},
      {kSetting, "trusted-ca-file", "tls-client-ca"},
      {kSetting, "client-cert-auth?", "tls-certificate-users"},
      {kSetting, "client-crl-file", "tls-crl"},
      {kSetting, "client-cert-allowed-hostname", "tls-allowed-hosts"},
      {kSetting, "cipher-suites", "tls-ciphers"},
      {kSetting, "tls-min-version", "tls-min-version"},
      {kSetting, "tls-max-version", "tls-max-version"},
      {kSetting, "peer-cert-file", "peer-tls-certificate"},
      {kSetting, "peer-key-file", "peer-tls-key"},
      {kSetting, "peer-trusted-ca-file", "peer-tls-ca"},
      {kSetting, "peer-crl-file", "peer-tls-crl"},
      {kSetting, "peer-cert-allowed-cn", "peer-tls-allowed-names"},
      {kSetting, "peer-cert-allowed-hostname", "peer-tls-allowed-hosts"},

      {kCombined,
       "version? dry-run? config-file heartbeat-interval election-timeout auto-compaction-mode "
       "auto-compaction-retention auto-tls? peer-auto-tls? peer-client-cert-auth? "
       "peer-client-cert-file peer-client-key-file"},

      {kIgnored,
       "backend-batch-interval backend-batch-limit backend-bbolt-freelist-type memory-mlock? "
       "bootstrap-defrag-threshold-megabytes compaction-batch-limit compaction-sleep-interval "
       "stop-grpc-service-on-defrag? txn-mode-write-with-shared-buffer?",
       "Firn does not store its data in bbolt"},
      {kIgnored, "wal-dir snapshot-count snapshot-catchup-entries max-snapshots max-wals",
       "the Raft log is in the data directory, and --firn-log-kept limits its size"},
      {kIgnored,
       "initial-corrupt-check? corrupt-check-time compact-hash-check-enabled? "
       "compact-hash-check-time",
       "checksums and consistency checks are always on"},
      {kIgnored,
       "feature-gates pre-vote? initial-election-tick-advance? strict-reconfig-check? max-learners "
       "enable-lease-checkpoint? enable-lease-checkpoint-persist? downgrade-check-time "
       "wait-cluster-ready-timeout next-cluster-version-compatible? grpc-keepalive-min-time "
       "grpc-keepalive-interval grpc-keepalive-timeout raft-read-timeout raft-write-timeout "
       "socket-reuse-port? socket-reuse-address? set-member-localaddr? metrics",
       "this is not configurable in Firn"},
      {kIgnored,
       "logger log-outputs log-output log-format log-package-levels debug? enable-log-rotation? "
       "log-rotation-config-json warning-apply-duration warning-unary-request-duration",
       "Firn logs lifecycle events as text to standard error"},
      {kIgnored,
       "enable-pprof? enable-distributed-tracing? distributed-tracing-address "
       "distributed-tracing-service-name distributed-tracing-instance-id "
       "distributed-tracing-sampling-rate",
       "Firn has neither pprof nor tracing"},
      {kIgnored,
       "enable-v2? enable-v2v3 v2-deprecation proxy-failure-wait proxy-refresh-interval "
       "proxy-dial-timeout proxy-write-timeout proxy-read-timeout",
       "Firn does not serve the v2 API"},
      {kIgnored,
       "discovery-fallback discovery-proxy discovery-srv-name discovery-dial-timeout "
       "discovery-request-timeout discovery-keepalive-time discovery-keepalive-timeout "
       "discovery-insecure-transport? discovery-insecure-skip-tls-verify? discovery-cert "
       "discovery-key discovery-cacert discovery-user discovery-password",
       "discovery is not in use"},
      {kIgnored, "cors", "requests from web pages on other origins are always rejected"},
      {kIgnored, "client-cert-file client-key-file", "the JSON gateway needs no certificate"},
      {kIgnored, "self-signed-cert-validity", "certificates are generated at every start"},
      {kIgnored, "peer-skip-client-san-verification?",
       "a peer's certificate must name its advertised host, not its source address"},

      {kRefused, "discovery discovery-srv discovery-token discovery-endpoints",
       "list the members in --initial-cluster"},
      {kRefused, "force-new-cluster?",
       "run `firn recover` on the data directory once, then start without this flag"},
      {kRefused, "proxy", "connect clients to the members directly", Verbatim, "off"},
      {kRefused, "host-whitelist", "Firn does not filter by the Host header; use TLS", Verbatim,
       "*"},
      {kRefused, "bcrypt-cost", "passwords are hashed with cost 10", Verbatim, "4 5 6 7 8 9 10"},
      {kRefused, "client-cert-allowed-cn", "use allowed host names, or users and roles"},
  };
  return kTable;
}

constexpr std::string_view kNativeFlagPrefix = "firn-";

struct KnownFlag {
  std::string name;      // Without "experimental-".
  const EtcdFlags* row;  // Null for --firn-SETTING.
  bool is_boolean;
};

std::optional<KnownFlag> FindEtcdFlag(std::string name) {
  if (constexpr std::string_view kOld = "experimental-"; name.starts_with(kOld)) {
    name.erase(0, kOld.size());
  }
  for (const EtcdFlags& row : EtcdFlagTable()) {
    const bool is_boolean = IsAmong(name + "?", row.names);
    if (is_boolean || (IsAmong(name, row.names) && !name.ends_with('?'))) {
      return KnownFlag{name, &row, is_boolean};
    }
  }
  for (const server::Setting& setting : server::Settings()) {
    if (name == std::string(kNativeFlagPrefix).append(setting.name)) {
      return KnownFlag{name, nullptr, setting.placeholder.empty()};
    }
  }
  return std::nullopt;
}

// --- The configuration file.

// Returns a scalar, or a list of scalars joined by commas.
std::optional<std::string> YamlText(yaml_document_t& document, int index, bool may_be_list) {
  const yaml_node_t& node = *yaml_document_get_node(&document, index);
  if (node.type == YAML_SCALAR_NODE) {
    const std::string text(reinterpret_cast<const char*>(node.data.scalar.value),
                           node.data.scalar.length);
    return node.data.scalar.style == YAML_PLAIN_SCALAR_STYLE && IsAmong(text, "~ null") ? "" : text;
  }
  if (node.type != YAML_SEQUENCE_NODE || !may_be_list) {
    return std::nullopt;
  }
  std::string list;
  for (const int item : std::span(node.data.sequence.items.start, node.data.sequence.items.top)) {
    const std::optional<std::string> text = YamlText(document, item, false);
    if (!text) {
      return std::nullopt;
    }
    list += (list.empty() ? "" : ",") + *text;
  }
  return list;
}

// Appends the keys of `section`, which is empty at the top level, under the names of their flags.
Result<void> FlattenYaml(yaml_document_t& document, const yaml_node_t* node,
                         const std::string& section, server::Assignments& flags) {
  static const std::map<std::string, std::string> prefixes = {{"", ""},
                                                              {"client-transport-security", ""},
                                                              {"peer-transport-security", "peer-"},
                                                              {"socket-options", "socket-"},
                                                              {"discovery-config", "discovery-"}};
  const auto prefix = prefixes.find(section);
  if (node == nullptr || node->type != YAML_MAPPING_NODE || prefix == prefixes.end()) {
    return BadFlag(section.empty() ? "expected a YAML mapping" : section + ": unexpected value");
  }
  for (const auto& pair : std::span(node->data.mapping.pairs.start, node->data.mapping.pairs.top)) {
    std::string key = YamlText(document, pair.key, false).value_or("");
    if (key.starts_with("allowed-")) {
      key.insert(0, prefix->second.empty() ? "client-cert-" : "cert-");
    }
    if (const std::optional<std::string> text = YamlText(document, pair.value, true)) {
      flags.emplace_back(prefix->second + key, *text);
    } else if (section.empty() && !key.empty()) {
      FIRN_TRY(FlattenYaml(document, yaml_document_get_node(&document, pair.value), key, flags));
    } else {
      return BadFlag(key + ": unexpected value");
    }
  }
  return {};
}

Result<server::Assignments> ReadYamlFlags(const std::string& path) {
  FIRN_TRY_ASSIGN(const std::string content, ReadWholeFile(*PosixFileSystem(), path));
  yaml_parser_t parser;
  FIRN_CHECK(yaml_parser_initialize(&parser) == 1);
  const std::unique_ptr<yaml_parser_t, void (*)(yaml_parser_t*)> owner(&parser, yaml_parser_delete);
  yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(content.data()),
                               content.size());
  yaml_document_t document;
  if (yaml_parser_load(&parser, &document) != 1) {
    return BadFlag(path + " line " + std::to_string(parser.problem_mark.line + 1) + ": " +
                   (parser.problem != nullptr ? parser.problem : "out of memory"));
  }
  server::Assignments flags;
  const Result<void> read =
      FlattenYaml(document, yaml_document_get_root_node(&document), "", flags);
  yaml_document_delete(&document);
  if (!read) {
    return BadFlag(path + ": " + read.error().context);
  }
  return flags;
}

// --- Translation.

class FlagTranslator {
 public:
  Result<EtcdInvocation> Run(const std::vector<std::string>& arguments,
                             const server::Assignments& environment) {
    FIRN_TRY(ReadArguments(arguments));
    if (IsOn("version")) {
      result_.action = EtcdInvocation::Action::kVersion;
      return std::move(result_);
    }
    if (IsOn("dry-run")) {
      result_.action = EtcdInvocation::Action::kDryRun;
    }
    FIRN_TRY(ReadEnvironment(environment));
    for (const auto step : {&FlagTranslator::ReadFile, &FlagTranslator::ResolveClientTls,
                            &FlagTranslator::ResolvePeerTls, &FlagTranslator::ResolveTiming,
                            &FlagTranslator::ResolveRetention, &FlagTranslator::ResolveDefaults,
                            &FlagTranslator::ApplyTable}) {
      FIRN_TRY((this->*step)());
    }
    return std::move(result_);
  }

 private:
  std::string Get(const std::string& name, const std::string& fallback = "") const {
    const auto found = flags_.find(name);
    return found == flags_.end() ? fallback : found->second;
  }
  bool Has(const std::string& name) const { return flags_.contains(name); }
  bool IsOn(const std::string& name) const { return Get(name) == "true"; }
  void Set(std::string_view name, const std::string& text) {
    result_.settings.emplace_back(name, text);
  }
  void Drop(const std::string& name, const std::string& why) {
    if (flags_.erase(name) > 0) {
      result_.ignored.emplace_back("--" + name, why);
    }
  }

  Result<void> Store(const KnownFlag& flag, const std::string& text) {
    if (flag.is_boolean) {  // In Go's or YAML's spelling.
      const bool is_on = IsAmong(text, "1 t T true TRUE True yes on");
      if (!is_on && !IsAmong(text, "0 f F false FALSE False no off")) {
        return BadFlag("--" + flag.name + ": '" + text + "' is not true or false");
      }
      flags_[flag.name] = is_on ? "true" : "false";
    } else if (text.empty()) {
      flags_.erase(flag.name);
    } else {
      flags_[flag.name] = text;
    }
    return {};
  }

  // One or two dashes; the value follows "=" or, except for a boolean, is the next argument.
  Result<void> ReadArguments(const std::vector<std::string>& arguments) {
    for (auto next = arguments.begin(); next != arguments.end();) {
      const std::string& word = *next++;
      if (word == "--" && next == arguments.end()) {
        break;
      }
      if (!word.starts_with('-')) {
        return BadFlag("'" + word +
                       "' is not a valid flag: write booleans as --flag=false, and use etcd itself "
                       "for gateway and grpc-proxy");
      }
      const std::size_t equals = word.find('=');
      const std::string name = word.substr(0, equals).substr(word.starts_with("--") ? 2 : 1);
      const std::optional<KnownFlag> flag = FindEtcdFlag(name);
      if (!flag) {
        return BadFlag("flag provided but not defined: -" + name);
      }
      std::string text = "true";
      if (equals != std::string::npos) {
        text = word.substr(equals + 1);
      } else if (!flag->is_boolean) {
        if (next == arguments.end()) {
          return BadFlag("flag needs an argument: -" + name);
        }
        text = *next++;
      }
      FIRN_TRY(Store(*flag, text));
    }
    return {};
  }

  Result<void> ReadEnvironment(const server::Assignments& environment) {
    for (const auto& [variable, text] : environment) {
      const std::optional<KnownFlag> flag = FindEtcdFlag(server::SettingName(variable));
      if (!flag || IsAmong(flag->name, "version dry-run")) {
        result_.ignored.emplace_back(variable, "unrecognized environment variable");
      } else if (!text.empty()) {
        if (Has(flag->name) && Get(flag->name) != text) {
          return BadFlag(variable + " conflicts with --" + flag->name + ": remove one of them");
        }
        FIRN_TRY(Store(*flag, text));
      }
    }
    return {};
  }

  // As in etcd, the file replaces all of etcd's flags and variables.
  Result<void> ReadFile() {
    const std::string path = Get("config-file");
    if (path.empty()) {
      return {};
    }
    for (const auto& [name, text] : std::exchange(flags_, {})) {
      if (name.starts_with(kNativeFlagPrefix)) {
        flags_[name] = text;
      } else if (!IsAmong(name, "config-file dry-run")) {
        result_.ignored.emplace_back("--" + name, "--config-file replaces flags and variables");
      }
    }
    FIRN_TRY_ASSIGN(const server::Assignments keys, ReadYamlFlags(path));
    for (const auto& [key, text] : keys) {
      if (const std::optional<KnownFlag> flag = FindEtcdFlag(key); !flag) {
        result_.ignored.emplace_back(key, "unrecognized key in " + path);
      } else if (!text.empty()) {
        FIRN_TRY(Store(*flag, text));
      }
    }
    return {};
  }

  Result<void> GenerateCertificate(const std::string& prefix) {
    constexpr Validity kTenYears{std::chrono::hours(24 * 3650)};
    FIRN_TRY_ASSIGN(const PemPair authority, MakeCertificateAuthority("firn auto-tls"));
    FIRN_TRY_ASSIGN(const PemPair pair, IssueNodeCertificate(authority, kAnyNode, {}, kTenYears));
    for (const auto& [flag, pem] :
         {std::pair{"cert-file", pair.certificate}, {"key-file", pair.key}}) {
      const int file = result_.certificates.emplace_back(::memfd_create(flag, MFD_CLOEXEC)).get();
      if (file < 0 || ::write(file, pem.data(), pem.size()) != std::ssize(pem)) {
        return posix::SystemError("store a certificate for", "--" + prefix + "auto-tls", errno);
      }
      flags_[prefix + flag] = "/proc/self/fd/" + std::to_string(file);
    }
    return {};
  }

  // `prefix` is "" or "peer-". The URLs decide whether TLS is on.
  Result<void> ResolveTls(const std::string& prefix, const std::string& urls) {
    const std::string dashes = "--" + prefix;
    const bool has_https = urls.find("https://") != std::string::npos;
    if (IsOn(prefix + "client-cert-auth") && (!has_https || !Has(prefix + "trusted-ca-file"))) {
      return BadFlag(dashes + "client-cert-auth needs an https URL to listen on and " + dashes +
                     "trusted-ca-file");
    }
    if (!has_https) {
      for (const char* name : {"cert-file", "key-file", "trusted-ca-file"}) {
        Drop(prefix + name, "no listen URL uses https");
      }
    } else if (!Has(prefix + "cert-file")) {
      if (!IsOn(prefix + "auto-tls")) {
        return BadFlag("an https URL needs " + dashes + "cert-file and " + dashes +
                       "key-file, or " + dashes + "auto-tls");
      }
      return GenerateCertificate(prefix);
    }
    if (IsOn(prefix + "auto-tls")) {
      Drop(prefix + "auto-tls", has_https ? "a certificate is given" : "no listen URL uses https");
    }
    return {};
  }

  // A CA alone makes certificates mandatory; --client-cert-auth also maps them to users.
  Result<void> ResolveClientTls() {
    FIRN_TRY(ResolveTls("", Get("listen-client-urls") + Get("listen-client-http-urls") +
                                Get("listen-metrics-urls")));
    flags_.emplace("client-cert-auth", "false");
    if (Has("trusted-ca-file")) {
      Set("tls-client-certificates", "required");
    }
    return {};
  }

  Result<void> ResolvePeerTls() {
    for (const std::string file : {"cert-file", "key-file"}) {
      if (Has("peer-client-" + file) && Get("peer-client-" + file) != Get("peer-" + file)) {
        return BadFlag("--peer-client-" + file +
                       " is not supported: use one peer certificate that allows both server and "
                       "client authentication");
      }
    }
    const std::string url = Get("listen-peer-urls");
    const std::string scheme = url.starts_with("https:") ? "https" : "http";
    flags_.emplace("initial-advertise-peer-urls", scheme + "://localhost:2380");
    if (Get("initial-advertise-peer-urls").starts_with("https:") != (scheme == "https")) {
      return BadFlag("--listen-peer-urls and --initial-advertise-peer-urls need the same scheme");
    }
    FIRN_TRY(ResolveTls("peer-", url));
    if (scheme == "https" && IsOn("peer-auto-tls") == Has("peer-trusted-ca-file")) {
      return BadFlag(
          "an https peer URL needs either --peer-cert-file with --peer-trusted-ca-file, or "
          "--peer-auto-tls alone");
    }
    Set("peer-tls-unverified", Get("peer-auto-tls", "false"));
    return {};
  }

  Result<void> ResolveTiming() {
    constexpr std::int64_t kTicksMin = 5;
    constexpr std::int64_t kElectionMax = 50'000;
    const Result<std::int64_t> heartbeat = ParseGoInteger(Get("heartbeat-interval", "100"));
    const Result<std::int64_t> election = ParseGoInteger(Get("election-timeout", "1000"));
    if (!heartbeat || !election || *heartbeat <= 0 || *election / *heartbeat < kTicksMin ||
        *election > kElectionMax) {
      return BadFlag(
          "--election-timeout must be at least 5 times --heartbeat-interval and at most 50000; "
          "both are positive numbers of milliseconds");
    }
    const std::int64_t tick = std::clamp<std::int64_t>(*heartbeat, 5, 5'000);  // Firn's range.
    Set("tick", std::to_string(tick) + "ms");
    Set("election-ticks", std::to_string(std::max(*election / tick, kTicksMin)));
    return {};
  }

  Result<void> ResolveRetention() {
    const std::string mode = Get("auto-compaction-mode", "periodic");
    const std::string amount = Get("auto-compaction-retention", "0");
    const bool is_number = amount.find_first_not_of("0123456789") == std::string::npos;
    const Result<std::int64_t> period = ParseGoDuration(is_number ? amount + "h" : amount);
    if (mode == "revision" && is_number) {
      Set("etcd-retention", amount);
    } else if (mode == "periodic" && period) {
      Set("etcd-retention", std::to_string(*period) + "ms");
    } else {
      return BadFlag(
          "--auto-compaction-mode must be periodic, with a retention in hours or like 30m, or "
          "revision, with a number of revisions");
    }
    return {};
  }

  Result<void> ResolveDefaults() {
    flags_.emplace("name", "default");
    flags_.emplace("data-dir", Get("name") + ".etcd");
    flags_.emplace("listen-client-urls", "http://localhost:2379");
    flags_.emplace("listen-peer-urls", "http://localhost:2380");
    flags_.emplace("initial-cluster", Get("name") + "=" + Get("initial-advertise-peer-urls"));
    Set("listen", "127.0.0.1:0");
    Set("http-listen", "");
    // etcd's stores are small, and share their machine with a control plane.
    Set("memtable", "8MiB");
    Set("log-kept", "16MiB");
    Set("log-segment", "4MiB");
    Set("insecure", "true");  // An http URL is explicit enough. Exposed ports are still logged.
    const Result<std::int64_t> request = ParseGoInteger(Get("max-request-bytes"));
    if (request && std::cmp_greater(*request, server::Limits().batch_bytes_max)) {
      Set("batch-max", std::to_string(*request));
    }
    const std::string member = JoinPath(Get("data-dir"), "member");
    if (::access(member.c_str(), F_OK) == 0) {
      return BadFlag(member +
                     " holds etcd's own data, which Firn cannot open in place: run `etcdctl "
                     "snapshot save FILE` against etcd, start Firn with an empty --data-dir, then "
                     "run `firn etcd import FILE`");
    }
    return {};
  }

  Result<void> ApplyRow(const EtcdFlags& row, const std::string& flag, const std::string& text) {
    if (row.treatment == EtcdFlags::kRefused && !IsAmong(text, row.harmless)) {
      return BadFlag(flag + " is not supported: " + std::string(row.text));
    }
    if (row.treatment == EtcdFlags::kIgnored) {
      result_.ignored.emplace_back(flag, row.text);
    } else if (row.treatment == EtcdFlags::kSetting) {
      const Result<std::string> value = row.convert(text);
      if (!value) {
        return BadFlag(flag + ": " + value.error().context);
      }
      if (!value->empty()) {
        Set(row.text, *value);
      }
    }
    return {};
  }

  // Later assignments win, so --firn-SETTING goes last.
  Result<void> ApplyTable() {
    for (const auto& [name, text] : flags_) {
      if (const std::optional<KnownFlag> flag = FindEtcdFlag(name); flag && flag->row != nullptr) {
        FIRN_TRY(ApplyRow(*flag->row, "--" + name, text));
      }
    }
    for (const auto& [name, text] : flags_) {
      if (name.starts_with(kNativeFlagPrefix)) {
        Set(name.substr(kNativeFlagPrefix.size()), text);
      }
    }
    return {};
  }

  std::map<std::string, std::string> flags_;  // No value is empty.
  EtcdInvocation result_;
};

}  // namespace

Result<EtcdInvocation> TranslateEtcdFlags(const std::vector<std::string>& arguments,
                                          const server::Assignments& environment) {
  return FlagTranslator().Run(arguments, environment);
}

}  // namespace firn::cli
