// SPDX-License-Identifier: Apache-2.0
#include "cli/import/rocksdb_source.h"

#include <algorithm>
#include <set>

#include "base/check.h"
#include "base/coding.h"
#include "base/text/base64.h"
#include "cli/import/source_logs.h"
#include "cli/transfer/json_text.h"

namespace firn::cli {
namespace {

// DBWithTTL appends the time of the write in seconds, and rejects any before May 2013.
constexpr std::size_t kWriteTimeBytes = 4;
constexpr std::uint32_t kWriteTimeMin = 1'368'146'402;

std::optional<std::uint32_t> WriteTimeOf(std::string_view value) {
  const std::uint32_t written =
      value.size() < kWriteTimeBytes
          ? 0
          : LoadLittle<std::uint32_t>(&value[value.size() - kWriteTimeBytes]);
  return written < kWriteTimeMin ? std::nullopt : std::optional(written);
}

constexpr const char* kUnrecordedLifetime =
    " has been opened through DBWithTTL, but the latest OPTIONS file does not record its "
    "lifetime: --no-ttl copies the stored bytes. Only if DBWithTTL wrote every value, remove "
    "their last four bytes with --ttl SECONDS or --family-ttl NAME=SECONDS, where 0 is for ever";

Error RefuseImport(std::string text) { return {ErrorCode::kInvalidArgument, std::move(text)}; }

}  // namespace

Result<void> RocksDBSource::Prepare() {
  FIRN_TRY(CheckLogs());
  for (const std::string& family : reader_.families()) {
    FIRN_TRY(CheckOptions(family));
  }
  return ChooseLifetimes();
}

Result<void> RocksDBSource::CheckLogs() const {
  FIRN_TRY_ASSIGN(const SourceLogs logs,
                  InspectSourceLogs(reader_.directory(), reader_.log_directory()));
  FIRN_TRY(flags_.CheckComplete(logs));
  if (choices_.drops_prepared) {
    return {};
  }
  if (logs.is_opaque && reader_.options().OfDatabase("allow_2pc") == "true") {
    return RefuseImport(
        "the write-ahead log is compressed or too new to tell whether it holds prepared "
        "transactions, which a copy leaves out: add --drop-prepared if none is pending");
  }
  if (!logs.is_opaque && !logs.prepared.empty()) {
    return RefuseImport("the transaction " + QuoteSourceText(*logs.prepared.begin()) +
                        " is prepared but not committed (" + std::to_string(logs.prepared.size()) +
                        " in all), and a copy leaves out its writes: let the application commit "
                        "it or roll it back, or add --drop-prepared");
  }
  return {};
}

Result<void> RocksDBSource::CheckOptions(const std::string& family) const {
  const RocksDBOptionsFile& options = reader_.options();
  if (reader_.HasTimestamps(family) && !choices_.drops_timestamps) {
    return RefuseImport(FamilyLabel(family) +
                        " has user-defined timestamps, and Firn keeps one value a key: add "
                        "--drop-timestamps to copy the latest values without their timestamps");
  }
  if (options.OfFamily(family, "compaction_style") == "kCompactionStyleFIFO") {
    FIRN_TRY(flags_.strict.WarnOrStop(
        FamilyLabel(family) +
        " has FIFO compaction, which deletes its oldest keys; the copy keeps them"));
  }
  for (const char* option : {"compaction_filter", "compaction_filter_factory"}) {
    if (const std::string_view filter = options.OfFamily(family, option);
        !filter.empty() && !filter.contains("TtlCompactionFilter")) {
      FIRN_TRY(flags_.strict.WarnOrStop(FamilyLabel(family) + " has the compaction filter " +
                                        QuoteSourceText(filter) +
                                        "; the copy keeps what that has not yet removed"));
    }
  }
  return {};
}

Result<void> RocksDBSource::ChooseLifetimes() {
  const std::vector<std::string>& families = reader_.families();
  for (const auto& [family, ttl] : choices_.family_ttls) {
    if (std::ranges::count(families, family) == 0) {
      return RefuseImport("--family-ttl: the database has no " + FamilyLabel(family));
    }
  }
  if (choices_.ignores_ttl ||
      (!reader_.options().has_ttl() && !choices_.ttl && choices_.family_ttls.empty())) {
    return {};
  }
  std::set<std::chrono::seconds> recorded;
  for (const std::string& family : families) {
    if (const auto ttl = reader_.options().TtlOf(family)) {
      recorded.insert(*ttl);
    }
  }
  // A --ttl that repeats one of several lifetimes changes none. Any other applies to all families.
  bool differ = recorded.size() > 1 && choices_.ttl.value_or(std::chrono::seconds()).count() > 0;
  if (differ && !recorded.contains(*choices_.ttl)) {
    FIRN_TRY(flags_.strict.WarnOrStop(
        "the column families have different lifetimes, and --ttl replaces them all: omit --ttl to "
        "keep them, or change them with --family-ttl NAME=SECONDS"));
    differ = false;
  }
  for (const std::string& family : families) {
    FIRN_TRY_ASSIGN(const std::chrono::seconds ttl, LifetimeOf(family, differ));
    lifetimes_.push_back(ttl);
    if (ttl != choices_.ttl) {
      flags_.Warn(FamilyLabel(family) + (ttl.count() == 0
                                             ? ": values never expire"
                                             : ": values expire " + std::to_string(ttl.count()) +
                                                   " seconds after they were written"));
    }
  }
  return {};
}

Result<std::chrono::seconds> RocksDBSource::LifetimeOf(const std::string& family,
                                                       bool lifetimes_differ) const {
  if (const auto named = choices_.family_ttls.find(family); named != choices_.family_ttls.end()) {
    return named->second;
  }
  const std::optional<std::chrono::seconds> recorded = reader_.options().TtlOf(family);
  const auto ttl = choices_.ttl && !lifetimes_differ ? choices_.ttl : recorded;
  if (!ttl) {
    return RefuseImport(FamilyLabel(family) + kUnrecordedLifetime);
  }
  return *ttl;
}

Result<void> RocksDBSource::CheckUnrecordedTtl() const {
  if (!lifetimes_.empty() || choices_.ignores_ttl) {
    return {};
  }
  if (reader_.options().ever_had_ttl()) {
    return RefuseImport(reader_.directory() + kUnrecordedLifetime);
  }
  if (!all_end_in_times_ || !has_binary_end_) {
    return {};
  }
  return RefuseImport(
      "every value ends in four bytes that look like a time: add --ttl SECONDS "
      "if DBWithTTL wrote the database, and otherwise --no-ttl");
}

std::vector<SourceFamily> RocksDBSource::Families() const {
  std::vector<SourceFamily> families;
  for (const std::string& name : reader_.families()) {
    families.push_back({.keyspace = name == "default" ? std::nullopt : std::optional(name),
                        .label = FamilyLabel(name)});
  }
  return families;
}

Result<void> RocksDBSource::ForEach(std::size_t family, const Visitor& visit) {
  const bool is_reversed = reader_.IsReversed(reader_.families()[family]);
  bool is_first = true;
  return reader_.ForEach(
      family, is_reversed && choices_.reorders,
      [&](std::string_view key, std::span<const RocksDBColumn> columns) {
        SourceEntry entry{.key = key, .value = {}};
        if (columns.size() == 1 && columns.front().name.size == 0) {
          entry.value = columns.front().value.view();
          TranslateValue(family, entry);
        } else {
          TranslateEntity(columns, entry);
        }
        if (!std::exchange(is_first, false) && is_reversed && !choices_.reorders) {
          entry.loss =
              "the comparator does not sort bytewise, and Firn has no other order; --reorder "
              "copies the keys in ascending order";
        }
        return visit(entry);
      });
}

void RocksDBSource::TranslateValue(std::size_t family, SourceEntry& entry) {
  const std::optional<std::uint32_t> written = WriteTimeOf(entry.value);
  if (lifetimes_.empty()) {
    constexpr std::chrono::hours kClockError{24};
    all_end_in_times_ =
        all_end_in_times_ && written && std::chrono::seconds(*written) < now_ + kClockError;
    has_binary_end_ = has_binary_end_ || (all_end_in_times_ && !transfer::IsValidUtf8(entry.value));
  } else if (!written) {
    entry.loss = "DBWithTTL did not write this value: omit --ttl, and add --no-ttl";
  } else {
    entry.value.remove_suffix(kWriteTimeBytes);
    if (lifetimes_[family].count() > 0) {
      entry.expires = std::chrono::sys_seconds(std::chrono::seconds(*written) + lifetimes_[family]);
    }
  }
}

// DBWithTTL appends no time to an entity, and never expires it.
void RocksDBSource::TranslateEntity(std::span<const RocksDBColumn> columns, SourceEntry& entry) {
  using enum RocksDBChoices::WideColumns;
  if (choices_.wide_columns == kUnchosen) {
    entry.loss =
        "a wide-column entity has several values, and Firn keeps one; '--wide-columns json' stores "
        "the columns as a JSON object, and '--wide-columns default' drops the named ones";
    return;
  }
  if (choices_.wide_columns == kDefault) {
    const bool has_default = !columns.empty() && columns.front().name.size == 0;
    entry.value = has_default ? columns.front().value.view() : "";
    return;
  }
  json_ = "{";
  for (const auto& [name, value] : columns) {
    if (!transfer::IsValidUtf8(name.view())) {
      entry.loss =
          "the name of a wide column is binary, which JSON cannot hold; '--wide-columns default' "
          "drops the named columns";
      return;
    }
    transfer::AppendJsonString(json_.append(json_.size() > 1 ? "," : ""), name.view());
    if (choices_.wide_columns == kBase64) {
      text::AppendBase64(json_ += ":\"", value.view());
      json_ += '"';
    } else if (transfer::IsValidUtf8(value.view())) {
      transfer::AppendJsonString(json_ += ':', value.view());
    } else {
      entry.loss =
          "a wide column has binary data, which JSON cannot hold; '--wide-columns base64' encodes "
          "the value of every column";
    }
  }
  entry.value = json_ += '}';
}

}  // namespace firn::cli
