// SPDX-License-Identifier: Apache-2.0
#include "cli/etcd/etcd_flags.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "base/list_items.h"
#include "base/text/ascii.h"
#include "cli/etcd/etcd_config_file.h"
#include "cli/etcd/etcd_flag_table.h"
#include "cli/etcd/go_flag_values.h"
#include "env/cgroup.h"
#include "env/posix_file_system.h"
#include "net/endpoint.h"
#include "net/socket_address.h"
#include "net/tls/certificate_authority.h"
#include "net/tls/certificate_names.h"
#include "net/tls/pem_pair.h"
#include "net/tls/tls_context.h"
#include "server/config/setting_values.h"
#include "server/config/settings.h"

namespace firn::cli {

namespace {

// Where Firn's own API listens, which must be no easier to reach than etcd's. A socket beside
// etcd's has the same permissions.
std::string NativeAddressFor(const std::string& client_urls) {
  std::string path;
  for (const std::string& url : ListItems(client_urls)) {
    const std::string address = net::ParseEndpoint(url).address;
    const auto socket = net::UnixPathOf(address);
    if (!socket) {
      return "127.0.0.1:0";
    }
    if (path.empty()) {
      path = std::string(*socket) + ".firn";
    }
  }
  std::error_code error;
  const std::string absolute = std::filesystem::absolute(path, error).string();
  return "unix://" + (net::UnixAddressOf(absolute) ? absolute : path);
}

// etcd skips a variable or key that is not spelled as it expects. Obeying it could open what etcd
// leaves closed, and skipping it could drop a restriction.
Result<void> CheckSpelling(const KnownFlag& flag, const std::string& name,
                           const std::string& written) {
  const bool has_effect = flag.row != nullptr && flag.row->treatment != EtcdFlags::kIgnored;
  if (has_effect && name != flag.name && flag.name != "watch-progress-notify-interval") {
    return BadFlag("etcd ignores " + written + ": remove it, or its prefix \"experimental\"");
  }
  if (has_effect && written.starts_with("ETCD_") &&
      (written != text::UpperCase(written) || written.contains('-'))) {
    return BadFlag("etcd ignores " + written + ": remove it, or use capitals and underscores");
  }
  return {};
}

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
    for (const auto step :
         {&FlagTranslator::ReadFile, &FlagTranslator::CheckLists, &FlagTranslator::ResolveMembers,
          &FlagTranslator::ResolveClientTls, &FlagTranslator::ResolvePeerTls,
          &FlagTranslator::ResolveTiming, &FlagTranslator::ResolveRetention,
          &FlagTranslator::ResolveDefaults, &FlagTranslator::ApplyTable}) {
      FIRN_TRY((this->*step)());
    }
    SpellSettings();
    result_.sources.certificate_rules = net::CertificateRules::kEtcd;
    result_.sources.memory_limit = CgroupMemoryLimit(*PosixFileSystem());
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
    result_.sources.flags.emplace_back(name, text);
  }
  // How the user wrote a flag, or would have to.
  std::string Spelling(const std::string& name) const {
    if (const auto found = written_.find(name); found != written_.end()) {
      return found->second;
    }
    return has_file_ && !name.starts_with(kNativeFlagPrefix) ? YamlKeyOf(name) : "--" + name;
  }
  // `why` has its flags in braces.
  Error Refuse(const std::string& why) const {
    return BadFlag(server::SpellNames(why, std::bind_front(&FlagTranslator::Spelling, this)));
  }
  void Drop(const std::string& name, const std::string& why) {
    if (flags_.erase(name) > 0) {
      result_.ignored.emplace_back(Spelling(name), why);
    }
  }

  Result<void> Store(const KnownFlag& flag, const std::string& written, const std::string& text) {
    written_[flag.name] = written;
    if (flag.is_boolean) {
      const std::optional<bool> is_on = ParseBoolean(text);
      if (!is_on) {
        return BadFlag(written + ": '" + text + "' is not true or false");
      }
      flags_[flag.name] = *is_on ? "true" : "false";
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
      FIRN_TRY(Store(*flag, "--" + name, text));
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
          return BadFlag(variable + " conflicts with " + Spelling(flag->name) +
                         ": remove one of them");
        }
        FIRN_TRY(CheckSpelling(*flag, server::SettingName(variable), variable));
        FIRN_TRY(Store(*flag, variable, text));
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
        result_.ignored.emplace_back(Spelling(name), "--config-file replaces flags and variables");
      }
    }
    std::erase_if(written_, [this](const auto& entry) { return !Has(entry.first); });
    has_file_ = true;
    FIRN_TRY_ASSIGN(const server::Assignments keys, ReadYamlFlags(path));
    for (const auto& [key, text] : keys) {
      if (const std::optional<KnownFlag> flag = FindEtcdFlag(key); !flag) {
        result_.ignored.emplace_back(key, "unrecognized key in " + path);
      } else if (!text.empty()) {
        FIRN_TRY(CheckSpelling(*flag, key, key));
        FIRN_TRY(Store(*flag, YamlKeyOf(key), text));
      }
    }
    return {};
  }

  // For etcd, an empty list of URLs is not the default port, a blank name allows no one, and an
  // empty kind of token turns passwords off.
  Result<void> CheckLists() {
    for (const auto& [name, written] : written_) {
      const bool needs_items = IsAmong(name, "listen-client-urls listen-peer-urls auth-token") ||
                               (Has(name) && name.contains("-cert-allowed-"));
      if (needs_items && ListItems(Get(name)).empty()) {
        return BadFlag(written + " is empty: give it a value, or remove it");
      }
    }
    return {};
  }

  // k3s and Talos omit the advertised peer URLs once the member has been added.
  Result<void> ResolveMembers() {
    flags_.emplace("name", "default");
    flags_.emplace("listen-peer-urls", "http://localhost:2380");
    const std::string own = Get("name") + "=";
    std::string listed;
    for (const std::string& entry : ListItems(Get("initial-cluster"))) {
      if (entry.starts_with(own)) {
        listed.append(listed.empty() ? "" : ",").append(entry.substr(own.size()));
      }
    }
    if (!Has("initial-advertise-peer-urls")) {
      const bool has_tls = net::HasTlsEndpoint(Get("listen-peer-urls"));
      const std::string fallback = has_tls ? "https://localhost:2380" : "http://localhost:2380";
      flags_["initial-advertise-peer-urls"] = listed.empty() ? fallback : listed;
      result_.keeps_peer_address = listed.empty();
      if (!listed.empty()) {
        written_["initial-advertise-peer-urls"] = Spelling("initial-cluster");
      }
    }
    if (!Has("initial-cluster") && !Has("discovery-srv")) {
      std::string& cluster = flags_["initial-cluster"];
      for (const std::string& url : ListItems(Get("initial-advertise-peer-urls"))) {
        cluster.append(cluster.empty() ? "" : ",").append(own).append(url);
      }
    }
    return {};
  }

  Result<void> GenerateCertificate(const std::string& prefix) {
    constexpr net::Validity kTenYears{std::chrono::hours(24 * 3650)};
    FIRN_TRY_ASSIGN(const net::PemPair authority, net::MakeCertificateAuthority("firn auto-tls"));
    FIRN_TRY_ASSIGN(const net::PemPair pair,
                    net::IssueNodeCertificate(authority, net::kAnyNode, {}, kTenYears));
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

  bool HasUsablePeerCertificate() const {
    return Has("peer-cert-file") && Has("peer-key-file") && Has("peer-trusted-ca-file") &&
           net::CheckTlsFiles(
               {Get("peer-cert-file"), Get("peer-key-file"), Get("peer-trusted-ca-file")});
  }

  // `prefix` is "" or "peer-". The URLs decide whether TLS is on.
  Result<void> ResolveTls(const std::string& prefix, const std::string& urls) {
    const std::string open = "{" + prefix;
    const bool has_https = net::HasTlsEndpoint(urls);
    if (IsOn(prefix + "client-cert-auth") && (!has_https || !Has(prefix + "trusted-ca-file"))) {
      return Refuse(open + "client-cert-auth} needs an https URL to listen on and " + open +
                    "trusted-ca-file}");
    }
    // Other members may have https URLs.
    const bool dials_with_tls = !has_https && prefix == "peer-" && HasUsablePeerCertificate();
    if (!has_https && !dials_with_tls) {
      for (const char* name : {"cert-file", "key-file", "trusted-ca-file"}) {
        Drop(prefix + name, "no listen URL uses https");
      }
    } else if (has_https && !Has(prefix + "cert-file")) {
      if (!IsOn(prefix + "auto-tls")) {
        return Refuse("an https URL needs " + open + "cert-file} and " + open + "key-file}, or " +
                      open + "auto-tls}");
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
    FIRN_TRY(ResolveTls("", Get("listen-client-urls") + "," + Get("listen-client-http-urls") + "," +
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
        return Refuse("{peer-client-" + file +
                      "} is not supported: use one peer certificate that allows both server and "
                      "client authentication");
      }
    }
    const std::string urls = Get("listen-peer-urls");
    const bool is_advertised_tls = net::ParseEndpoint(Get("initial-advertise-peer-urls")).is_tls();
    const auto is_like_advertised = [is_advertised_tls](const std::string& url) {
      return net::ParseEndpoint(url).is_tls() == is_advertised_tls;
    };
    if (std::ranges::none_of(ListItems(urls), is_like_advertised)) {
      return Refuse("{listen-peer-urls} and {initial-advertise-peer-urls} need the same scheme");
    }
    FIRN_TRY(ResolveTls("peer-", urls));
    if (net::HasTlsEndpoint(urls) && IsOn("peer-auto-tls") == Has("peer-trusted-ca-file")) {
      return Refuse(
          "an https peer URL needs either {peer-cert-file} with {peer-trusted-ca-file}, or "
          "{peer-auto-tls} alone");
    }
    if (!is_advertised_tls && Has("peer-cert-file")) {
      Set("peer-listen-plaintext", "true");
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
      return Refuse(
          "{election-timeout} must be at least 5 times {heartbeat-interval} and at most 50000; "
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
      return Refuse(
          "{auto-compaction-retention} must be a retention in hours or like 30m if "
          "{auto-compaction-mode} is periodic, or a number of revisions if it is revision");
    }
    return {};
  }

  Result<void> ResolveDefaults() {
    flags_.emplace("data-dir", Get("name") + ".etcd");
    flags_.emplace("listen-client-urls", "http://localhost:2379");
    result_.sources.defaults = {
        {"listen", NativeAddressFor(Get("listen-client-urls"))},
        {"http-listen", ""},
        {"etcd-token-ttl", "5m"},
        // etcd's stores are small, and share their machine with a control plane.
        {"memtable", "8MiB"},
        {"log-kept", "16MiB"},
        {"log-segment", "4MiB"},
        {"insecure", "true"}};  // An http URL is explicit enough. Exposed ports are still logged.
    result_.data = {.wal_directory = Get("wal-dir"),
                    .forces_new_cluster = IsOn("force-new-cluster")};
    return {};
  }

  Result<void> ApplyRow(const EtcdFlags& row, const std::string& flag, const std::string& text) {
    if (row.treatment == EtcdFlags::kUnsupported && !IsAmong(text, row.harmless)) {
      return Refuse(flag + " is not supported: " + std::string(row.text));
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
        FIRN_TRY(ApplyRow(*flag->row, Spelling(name), text));
      }
    }
    for (const auto& [name, text] : flags_) {
      if (name.starts_with(kNativeFlagPrefix)) {
        Set(name.substr(kNativeFlagPrefix.size()), text);
      }
    }
    return {};
  }

  // Lets every later message name what the user wrote, not the setting that it became.
  void SpellSettings() {
    std::map<std::string_view, std::string_view> flag_of = {
        {"tick", "heartbeat-interval"},
        {"election-ticks", "election-timeout"},
        {"etcd-retention", "auto-compaction-retention"},
        {"tls-client-certificates", "trusted-ca-file"},
        {"peer-tls-unverified", "peer-auto-tls"}};
    for (const EtcdFlags& row : EtcdFlagTable()) {
      if (row.treatment == EtcdFlags::kSetting) {
        flag_of[row.text] = row.names.substr(0, row.names.find('?'));
      }
    }
    for (const server::Setting& setting : server::Settings()) {
      const std::string native = std::string(kNativeFlagPrefix).append(setting.name);
      const auto flag = flag_of.find(setting.name);
      result_.sources.spellings[std::string(setting.name)] =
          Spelling(Has(native) || flag == flag_of.end() ? native : std::string(flag->second));
    }
  }

  std::map<std::string, std::string> flags_;    // No value is empty.
  std::map<std::string, std::string> written_;  // By flag: "--name", "ETCD_NAME" or a file's key.
  bool has_file_ = false;
  EtcdInvocation result_;
};

}  // namespace

Result<EtcdInvocation> TranslateEtcdFlags(const std::vector<std::string>& arguments,
                                          const server::Assignments& environment) {
  return FlagTranslator().Run(arguments, environment);
}

}  // namespace firn::cli
