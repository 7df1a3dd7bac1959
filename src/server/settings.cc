// SPDX-License-Identifier: Apache-2.0
//
// The table of settings and the parsers for their values. Each value type has a factory that takes
// an accessor for a Config field. Accessors are stateless lambdas, so they need no storage and do
// not depend on initialization order.
#include "server/settings.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>

#include "base/check.h"
#include "server/config.h"
#include "server/founding_rules.h"

namespace firn::server {

// --- The table of settings.

namespace {

template <typename Place>
auto& At(const Config& config) {
  return Place{}(const_cast<Config&>(config));
}

template <typename Place>
Setting Text(std::string_view name, std::string_view placeholder, std::string_view about, Place) {
  return {.name = name,
          .placeholder = placeholder,
          .about = about,
          .set = [](Config& config, std::string_view text) -> Result<void> {
            At<Place>(config) = text;
            return {};
          },
          .get = [](const Config& config) -> std::string { return At<Place>(config); }};
}

template <typename Place>
Setting Secret(std::string_view name, std::string_view about, Place place) {
  Setting setting = Text(name, "SECRET", about, place);
  setting.is_secret = true;
  return setting;
}

template <typename Place>
Setting Address(std::string_view name, std::string_view about, Place) {
  return {.name = name,
          .placeholder = "HOST:PORT",
          .about = about,
          .set = [](Config& config, std::string_view text) -> Result<void> {
            if (!text.empty()) {
              FIRN_TRY(CheckAddress(text));
            }
            At<Place>(config) = text;
            return {};
          },
          .get = [](const Config& config) -> std::string { return At<Place>(config); }};
}

// A comma-separated list.
template <typename Place>
Setting Addresses(std::string_view name, std::string_view about, Place) {
  return {.name = name,
          .placeholder = "HOST:PORT,…",
          .about = about,
          .set = [](Config& config, std::string_view text) -> Result<void> {
            for (const std::string& address : SplitAddresses(std::string(text))) {
              FIRN_TRY(CheckAddress(address));
            }
            At<Place>(config) = text;
            return {};
          },
          .get = [](const Config& config) -> std::string { return At<Place>(config); }};
}

template <typename Place>
Setting Switch(std::string_view name, std::string_view about, Place) {
  return {.name = name,
          .placeholder = "",
          .about = about,
          .set = [](Config& config, std::string_view text) -> Result<void> {
            FIRN_TRY_ASSIGN(At<Place>(config), ParseBoolean(text));
            return {};
          },
          .get = [](const Config& config) -> std::string {
            return At<Place>(config) ? "true" : "false";
          }};
}

template <typename Place>
Setting Bytes(std::string_view name, std::string_view about, Place) {
  return {.name = name,
          .placeholder = "BYTES",
          .about = about,
          .set = [](Config& config, std::string_view text) -> Result<void> {
            FIRN_TRY_ASSIGN(At<Place>(config), ParseBytes(text));
            return {};
          },
          .get = [](const Config& config) { return FormatBytes(At<Place>(config)); }};
}

template <typename Place>
Setting Duration(std::string_view name, std::string_view about, Place) {
  return {.name = name,
          .placeholder = "TIME",
          .about = about,
          .set = [](Config& config, std::string_view text) -> Result<void> {
            FIRN_TRY_ASSIGN(At<Place>(config), ParseDuration(text));
            return {};
          },
          .get = [](const Config& config) { return FormatDuration(At<Place>(config)); }};
}

template <typename Place>
Setting Count(std::string_view name, std::string_view about, Place) {
  return {.name = name,
          .placeholder = "N",
          .about = about,
          .set = [](Config& config, std::string_view text) -> Result<void> {
            constexpr std::uint64_t kMax = 1'000'000'000;
            FIRN_TRY_ASSIGN(const std::uint64_t count, ParseCount(text, kMax));
            auto& place = At<Place>(config);
            place = static_cast<std::remove_reference_t<decltype(place)>>(count);
            return {};
          },
          .get = [](const Config& config) { return std::to_string(At<Place>(config)); }};
}

// The name of an enum value.
template <typename Value>
struct Word {
  std::string_view word;
  Value value;
};

template <typename Place, typename Value, std::size_t N>
Result<void> SetWord(Config& config, std::string_view text, const Word<Value> (&words)[N]) {
  std::string known;
  for (const auto& [word, value] : words) {
    if (word == text) {
      At<Place>(config) = value;
      return {};
    }
    known += (known.empty() ? "" : ", ") + std::string(word);
  }
  return Error{ErrorCode::kInvalidArgument, "'" + std::string(text) + "' is none of " + known};
}

template <typename Value, std::size_t N>
std::string WordOf(const Value& value, const Word<Value> (&words)[N]) {
  const auto found = std::find_if(std::begin(words), std::end(words),
                                  [&value](const auto& word) { return word.value == value; });
  return found == std::end(words) ? "" : std::string(found->word);
}

constexpr Word<Compression> kCompressions[] = {
    {"none", Compression::kNone}, {"lz4", Compression::kLz4}, {"zstd", Compression::kZstd}};
constexpr Word<ClientCertificates> kClientCertificates[] = {
    {"ignored", ClientCertificates::kIgnored},
    {"optional", ClientCertificates::kOptional},
    {"required", ClientCertificates::kRequired}};

Setting CompressionSetting() {
  constexpr auto kPlace = [](Config& c) -> auto& { return c.engine.compression; };
  return {
      .name = "compression",
      .placeholder = "CODEC",
      .about = "Codec of data blocks: none, lz4 or zstd",
      .set =
          [](Config& config, std::string_view text) {
            return SetWord<decltype(kPlace)>(config, text, kCompressions);
          },
      .get = [](const Config& config) { return WordOf(config.engine.compression, kCompressions); }};
}

constexpr Word<LogLevel> kLogLevels[] = {
    {"info", LogLevel::kInfo}, {"warning", LogLevel::kWarning}, {"error", LogLevel::kError}};

Setting LogLevelSetting() {
  constexpr auto kPlace = [](Config& c) -> auto& { return c.log_level; };
  return {.name = "log-level",
          .placeholder = "LEVEL",
          .about = "The least that is logged: info, warning or error; read again at SIGHUP",
          .set =
              [](Config& config, std::string_view text) {
                return SetWord<decltype(kPlace)>(config, text, kLogLevels);
              },
          .get = [](const Config& config) { return WordOf(config.log_level, kLogLevels); }};
}

constexpr Word<Durability> kDurabilities[] = {{"disk", Durability::kDisk},
                                              {"process", Durability::kProcess}};

Setting DurabilitySetting() {
  constexpr auto kPlace = [](Config& c) -> auto& { return c.durability; };
  return {.name = "durability",
          .placeholder = "WHEN",
          .about =
              "What an acknowledged write survives on a majority: disk: power loss; process: the "
              "end of the server, but not of all machines at once",
          .set =
              [](Config& config, std::string_view text) {
                return SetWord<decltype(kPlace)>(config, text, kDurabilities);
              },
          .get = [](const Config& config) { return WordOf(config.durability, kDurabilities); }};
}

Setting ClientCertificatesSetting() {
  constexpr auto kPlace = [](Config& c) -> auto& { return c.client_certificates; };
  return {.name = "tls-client-certificates",
          .placeholder = "WHETHER",
          .about = "Certificates of clients: ignored, optional or required",
          .set =
              [](Config& config, std::string_view text) {
                return SetWord<decltype(kPlace)>(config, text, kClientCertificates);
              },
          .get =
              [](const Config& config) {
                return WordOf(config.client_certificates, kClientCertificates);
              }};
}

Setting RetentionSetting() {
  constexpr std::uint64_t kRevisionsMax = 1'000'000'000'000;
  return {.name = "etcd-retention",
          .placeholder = "AMOUNT",
          .about =
              "Past that clients of etcd can read: 10000 revisions, or 1h; empty: until they "
              "compact it",
          .set = [](Config& config, std::string_view text) -> Result<void> {
            config.etcd_retention = {};
            if (text.find_first_not_of("0123456789") != std::string_view::npos) {
              FIRN_TRY_ASSIGN(config.etcd_retention.time, ParseDuration(text));
            } else if (!text.empty()) {
              FIRN_TRY_ASSIGN(config.etcd_retention.revisions, ParseCount(text, kRevisionsMax));
            }
            return {};
          },
          .get = [](const Config& config) -> std::string {
            const EtcdRetention& retention = config.etcd_retention;
            return retention.revisions != 0      ? std::to_string(retention.revisions)
                   : retention.time.count() != 0 ? FormatDuration(retention.time)
                                                 : "";
          }};
}

std::vector<Setting> PlaceSettings() {
  return {
      Text("data", "DIR", "Data directory, made if it does not exist",
           [](Config& c) -> auto& { return c.data; }),
      Address("listen", "Where clients connect; port 0 takes a free one",
              [](Config& c) -> auto& { return c.listen; }),
      Address("peer-listen", "Where other nodes connect",
              [](Config& c) -> auto& { return c.peer_listen; }),
      Address("http-listen", "Where metrics and status pages are; empty: nowhere",
              [](Config& c) -> auto& { return c.http_listen; }),
      Address("etcd-listen", "Where clients of etcd connect; empty: nowhere",
              [](Config& c) -> auto& { return c.etcd_listen; }),
      Address("advertise", "Client address that others are told; empty: the one listened on",
              [](Config& c) -> auto& { return c.advertise; }),
      Address("peer-advertise", "Peer address that others are told; empty: the one listened on",
              [](Config& c) -> auto& { return c.peer_advertise; }),
      Address("etcd-advertise", "Address that clients of etcd are told; empty: the one listened on",
              [](Config& c) -> auto& { return c.etcd_advertise; }),
      RetentionSetting(),
      Duration("etcd-progress",
               "How often watches of etcd's API that ask for it hear that nothing has happened",
               [](Config& c) -> auto& { return c.etcd_progress; }),
      Addresses("join",
                "Client addresses of nodes of the cluster, this one too if you like: the same list "
                "does for all; the first founds the cluster if nobody there is in one",
                [](Config& c) -> auto& { return c.join; }),
      Secret("join-token", "What join-token-file holds, for the environment",
             [](Config& c) -> auto& { return c.join_token; }),
      Text("join-token-file", "FILE",
           "Token of root, to join a cluster that has users and no peer-tls-certificate; else "
           "FIRN_JOIN_TOKEN",
           [](Config& c) -> auto& { return c.join_token_file; }),
      Switch("learner", "Join without asking for a vote",
             [](Config& c) -> auto& { return c.learner; }),
      Text("ready-file", "FILE", "Write the addresses there, as JSON, once requests are served",
           [](Config& c) -> auto& { return c.ready_file; }),
      LogLevelSetting(),
      Duration("drain", "Time for requests under way to end when the node is told to stop",
               [](Config& c) -> auto& { return c.drain; }),
  };
}

std::vector<Setting> SecuritySettings() {
  return {
      Switch("insecure", "Listen beyond this machine without TLS",
             [](Config& c) -> auto& { return c.insecure; }),
      Text("tls-certificate", "FILE", "Certificate chain shown to clients; turns TLS on",
           [](Config& c) -> auto& { return c.tls.certificate; }),
      Text("tls-key", "FILE", "Its key", [](Config& c) -> auto& { return c.tls.key; }),
      Text("tls-client-ca", "FILE", "Who signs certificates of clients",
           [](Config& c) -> auto& { return c.tls.authority; }),
      ClientCertificatesSetting(),
      Text("tls-ca", "FILE",
           "Who signs what other servers show to clients; empty: peer-tls-ca and tls-client-ca",
           [](Config& c) -> auto& { return c.server_authority; }),
      Text("peer-tls-certificate", "FILE", "Certificate of this node; turns TLS between nodes on",
           [](Config& c) -> auto& { return c.peer_tls.certificate; }),
      Text("peer-tls-key", "FILE", "Its key", [](Config& c) -> auto& { return c.peer_tls.key; }),
      Text("peer-tls-ca", "FILE", "Who signs certificates of nodes",
           [](Config& c) -> auto& { return c.peer_tls.authority; }),
      Switch("reflection", "Tell clients which services there are",
             [](Config& c) -> auto& { return c.reflection; }),
  };
}

std::vector<Setting> StoreSettings() {
  return {
      Bytes("memory", "Memtables, cached blocks and filters together",
            [](Config& c) -> auto& { return c.engine.memory_budget_bytes; }),
      Bytes("memtable", "Size at which a memtable is written as a table",
            [](Config& c) -> auto& { return c.engine.memtable_bytes; }),
      DurabilitySetting(),
      CompressionSetting(),
      Switch("auto-compaction", "Merge tables without being asked",
             [](Config& c) -> auto& { return c.engine.auto_compaction; }),
      Count("level0-tables", "Tables in level 0 at which they are merged",
            [](Config& c) -> auto& { return c.engine.level0_tables_max; }),
      Bytes("log-segment", "Size that segments of the replicated log grow to",
            [](Config& c) -> auto& { return c.log_segment_bytes; }),
      Bytes("log-kept",
            "Log kept for nodes that were away; up to four times as much for one that only lags",
            [](Config& c) -> auto& { return c.log_kept_bytes; }),
      Duration("tick", "Clock of elections: a heartbeat, a tenth of the election timeout",
               [](Config& c) -> auto& { return c.tick; }),
      Count("workers",
            "Threads that read from the disk for calls; 0: two for each processor, four at least",
            [](Config& c) -> auto& { return c.workers; }),
  };
}

std::vector<Setting> LimitSettings() {
  return {
      Bytes("value-max", "Largest value; 64MiB at most",
            [](Config& c) -> auto& { return c.limits.value_bytes_max; }),
      Bytes("batch-max", "Largest batch of writes",
            [](Config& c) -> auto& { return c.limits.batch_bytes_max; }),
      Count("batch-operations-max", "Operations of a batch",
            [](Config& c) -> auto& { return c.limits.batch_operations_max; }),
      Bytes("etcd-request-max", "Largest request of etcd's API",
            [](Config& c) -> auto& { return c.limits.etcd_request_bytes_max; }),
      Count("etcd-operations-max", "Operations of a transaction of etcd's API",
            [](Config& c) -> auto& { return c.limits.etcd_operations_max; }),
      Bytes("page-max", "Size at which a page of a scan ends",
            [](Config& c) -> auto& { return c.limits.page_bytes_max; }),
      Bytes("metadata-max", "Metadata of a request",
            [](Config& c) -> auto& { return c.limits.metadata_bytes_max; }),
      Bytes("request-memory",
            "Memory for all gRPC calls in progress; at least four of the largest requests",
            [](Config& c) -> auto& { return c.limits.request_memory_bytes; }),
      Count("connections-max", "Connections of clients",
            [](Config& c) -> auto& { return c.limits.connections_max; }),
      Count("connections-per-client-max",
            "Connections of clients with one address; 0: nine tenths of connections-max",
            [](Config& c) -> auto& { return c.limits.connections_per_client_max; }),
      Count("streams-max", "Requests under way on one connection",
            [](Config& c) -> auto& { return c.limits.streams_max; }),
      Count("scans-max", "Scans under way", [](Config& c) -> auto& { return c.limits.scans_max; }),
      Duration("scan-idle", "Time for which a scan waits for its next page to be taken",
               [](Config& c) -> auto& { return c.limits.scan_idle_max; }),
  };
}

std::vector<Setting> AllSettings() {
  std::vector<Setting> all;
  for (const auto& part : {PlaceSettings(), SecuritySettings(), StoreSettings(), LimitSettings()}) {
    all.insert(all.end(), part.begin(), part.end());
  }
  return all;
}

}  // namespace

std::span<const Setting> Settings() {
  static const std::vector<Setting> all = AllSettings();
  return all;
}

// --- Parsing and formatting.

namespace {

struct Unit {
  std::string_view name;
  std::uint64_t factor;
};

constexpr std::array kByteUnits = {Unit{"GiB", std::uint64_t{1} << 30},
                                   Unit{"MiB", std::uint64_t{1} << 20},
                                   Unit{"KiB", std::uint64_t{1} << 10}};
constexpr std::array kTimeUnits = {Unit{"ms", 1}, Unit{"s", 1'000}, Unit{"m", 60'000},
                                   Unit{"h", 3'600'000}};

Error Unfit(std::string_view text, std::string_view wanted) {
  return {ErrorCode::kInvalidArgument, "'" + std::string(text) + "' is not " + std::string(wanted)};
}

// Parses an integer and a unit, which is optional unless `unit_is_needed`.
template <std::size_t N>
Result<std::uint64_t> ParseWithUnit(std::string_view text, const std::array<Unit, N>& units,
                                    bool unit_is_needed, std::string_view wanted) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const std::string_view unit(end, static_cast<std::size_t>(text.data() + text.size() - end));
  const auto found = std::find_if(units.begin(), units.end(),
                                  [unit](const Unit& known) { return known.name == unit; });
  if (error != std::errc() || (found == units.end() && (unit_is_needed || !unit.empty()))) {
    return Unfit(text, wanted);
  }
  const std::uint64_t factor = found == units.end() ? 1 : found->factor;
  if (number > static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max()) / factor) {
    return Unfit(text, wanted);
  }
  return number * factor;
}

}  // namespace

Result<std::size_t> ParseBytes(std::string_view text) {
  return ParseWithUnit(text, kByteUnits, false, "a size: give bytes, or 16KiB, 64MiB, 1GiB");
}

std::string FormatBytes(std::size_t bytes) {
  for (const Unit& unit : kByteUnits) {
    if (bytes >= unit.factor && bytes % unit.factor == 0) {
      return std::to_string(bytes / unit.factor) + std::string(unit.name);
    }
  }
  return std::to_string(bytes);
}

Result<std::chrono::milliseconds> ParseDuration(std::string_view text) {
  FIRN_TRY_ASSIGN(const std::uint64_t milliseconds,
                  ParseWithUnit(text, kTimeUnits, true, "a duration: give 250ms, 10s, 5m or 1h"));
  return std::chrono::milliseconds(static_cast<std::int64_t>(milliseconds));
}

std::string FormatDuration(std::chrono::milliseconds duration) {
  const auto count = static_cast<std::uint64_t>(duration.count());
  for (auto unit = kTimeUnits.rbegin(); unit != kTimeUnits.rend(); ++unit) {
    if (count >= unit->factor && count % unit->factor == 0) {
      return std::to_string(count / unit->factor) + std::string(unit->name);
    }
  }
  return std::to_string(count) + "ms";
}

Result<std::uint64_t> ParseCount(std::string_view text, std::uint64_t max) {
  std::uint64_t count = 0;
  const char* const text_end = text.data() + text.size();
  const auto [end, error] = std::from_chars(text.data(), text_end, count);
  if (error != std::errc() || end != text_end || count > max) {
    return Unfit(text, "a number from 0 to " + std::to_string(max));
  }
  return count;
}

Result<bool> ParseBoolean(std::string_view text) {
  for (const std::string_view yes : {"true", "yes", "on", "1"}) {
    if (text == yes) {
      return true;
    }
  }
  for (const std::string_view no : {"false", "no", "off", "0"}) {
    if (text == no) {
      return false;
    }
  }
  return Unfit(text, "true or false");
}

Result<void> CheckAddress(std::string_view text) {
  constexpr std::string_view kWanted = "an address: give host:port, an IPv6 host in brackets";
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || colon == 0) {
    return Unfit(text, kWanted);
  }
  const std::string_view host = text.substr(0, colon);
  const bool is_bracketed = host.front() == '[' && host.back() == ']' && host.size() > 2;
  if (!is_bracketed && host.find_first_of(":[] /") != std::string_view::npos) {
    return Unfit(text, kWanted);
  }
  if (!ParseCount(text.substr(colon + 1), std::numeric_limits<std::uint16_t>::max())) {
    return Unfit(text, kWanted);
  }
  return {};
}

}  // namespace firn::server
