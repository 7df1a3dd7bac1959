// SPDX-License-Identifier: Apache-2.0
#include "db/option_table.h"

#include <atomic>
#include <initializer_list>
#include <limits>
#include <string>
#include <type_traits>
#include <utility>

#include "db/engine_setup.h"
#include "firn/archive.h"
#include "firn/archive_reader.h"
#include "firn/reader.h"

namespace firn {
namespace {

// One member of Options. A duration's range is in the duration's own unit, and an enumeration is
// limited to its EnumeratorNames.
template <typename T>
struct Option {
  constexpr Option(std::string_view option_name, T Options::* option_member)
      : name(option_name), member(option_member) {}

  constexpr Option Range(std::uint64_t lowest, std::uint64_t highest) const {
    Option row = *this;
    row.min = lowest;
    row.max = highest;
    return row;
  }

  // Lets SetOptions change the option. Without `published`, Engine::SetOptions must apply it.
  constexpr Option Mutable(std::optional<T> MutableOptions::* requested,
                           std::atomic<T> LiveOptions::* published = nullptr) const {
    Option row = *this;
    row.change = requested;
    row.live = published;
    return row;
  }

  std::string_view name;
  T Options::* member;
  std::uint64_t min = 0;
  std::uint64_t max = std::numeric_limits<std::uint64_t>::max();
  std::optional<T> MutableOptions::* change = nullptr;
  std::atomic<T> LiveOptions::* live = nullptr;
};

template <typename... Types>
using OptionOfAny = std::variant<Option<Types>...>;

// CheckOptions reports the first row that is out of range. An alias is a second row for a member.
constexpr WithOptionTypes<OptionOfAny> kOptionTable[] = {
    Option("create_if_missing", &Options::create_if_missing),
    Option("error_if_exists", &Options::error_if_exists),
    Option("in_memory", &Options::in_memory),
    Option("read_only", &Options::read_only),
    Option("memory_budget_bytes", &Options::memory_budget_bytes)
        .Range(64ULL << 10, 16ULL << 40)
        .Mutable(&MutableOptions::memory_budget_bytes),
    Option("memtable_bytes", &Options::memtable_bytes)
        .Range(1ULL << 10, 4ULL << 30)
        .Mutable(&MutableOptions::memtable_bytes),
    Option("block_bytes", &Options::block_bytes).Range(1ULL << 10, 1ULL << 20),
    Option("bloom_bits_per_key", &Options::bloom_bits_per_key).Range(0, 32),
    Option("table_bytes", &Options::table_bytes).Range(4ULL << 10, 1ULL << 30),
    Option("level0_tables_max", &Options::level0_tables_max).Range(1, 1000),
    Option("level0_bytes_max", &Options::level0_bytes_max),
    Option("level1_bytes_max", &Options::level1_bytes_max),
    Option("level_ratio", &Options::level_ratio).Range(2, 100),
    Option("durability", &Options::durability)
        .Mutable(&MutableOptions::durability, &LiveOptions::durability),
    Option("wal", &Options::wal),
    Option("wal_append", &Options::wal_append),
    Option("compression", &Options::compression),
    Option("sync_interval", &Options::sync_interval).Range(0, 3'600'000),
    Option("auto_compaction", &Options::auto_compaction)
        .Mutable(&MutableOptions::auto_compaction, &LiveOptions::auto_compaction),
    Option("compact_when_idle", &Options::compact_when_idle)
        .Mutable(&MutableOptions::compact_when_idle, &LiveOptions::compact_when_idle),
    Option("background_bytes_per_second", &Options::background_bytes_per_second)
        .Mutable(&MutableOptions::background_bytes_per_second,
                 &LiveOptions::background_bytes_per_second),
    Option("background_threads", &Options::background_threads).Range(0, 1024),
    Option("keep_changes_for", &Options::keep_changes_for),
    Option("change_retention", &Options::keep_changes_for),
};

constexpr std::string_view kDurabilityNames[] = {"process", "disk"};
constexpr std::string_view kWalAppendNames[] = {"auto", "write", "mapped"};
constexpr std::string_view kCompressionNames[] = {"none", "lz4", "zstd"};

template <typename Visit>
void ForEachOption(const Visit& visit) {
  for (const auto& row : kOptionTable) {
    std::visit(visit, row);
  }
}

std::optional<OptionField> FindField(
    std::string_view name, std::initializer_list<std::pair<std::string_view, OptionField>> fields) {
  for (const auto& [each, field] : fields) {
    if (each == name) {
      return field;
    }
  }
  return std::nullopt;
}

Error BadOption(std::string_view option, const std::string& why) {
  return {ErrorCode::kInvalidArgument, "option " + std::string(option) + " " + why};
}

template <typename T>
Result<void> CheckOptionRange(const Option<T>& row, T value) {
  std::uint64_t number = 0;
  std::uint64_t max = row.max;
  if constexpr (std::is_class_v<T>) {
    number = static_cast<std::uint64_t>(value.count());
  } else {
    number = static_cast<std::uint64_t>(value);
  }
  if constexpr (std::is_enum_v<T>) {
    max = EnumeratorNames(value).size() - 1;
  }
  if (number < row.min || number > max) {
    return BadOption(row.name, "is " + std::to_string(number) + ", must be in the range " +
                                   std::to_string(row.min) + " to " + std::to_string(max));
  }
  return {};
}

}  // namespace

std::optional<OptionField> FindOption(Options& options, std::string_view name) {
  std::optional<OptionField> found;
  ForEachOption([&](const auto& row) {
    if (row.name == name) {
      found.emplace(&(options.*row.member));
    }
  });
  return found;
}

std::optional<OptionField> FindOption(MutableOptions& options, std::string_view name) {
  std::optional<OptionField> found;
  ForEachOption([&](const auto& row) {
    if (row.name == name && row.change != nullptr) {
      found.emplace(&(options.*row.change));
    }
  });
  return found;
}

std::optional<OptionField> FindOption(KeyspaceOptions& options, std::string_view name) {
  return FindField(
      name, {{"compression", &options.compression}, {"expire_after", &options.expire_after}});
}

std::optional<OptionField> FindOption(ArchiveOptions& options, std::string_view name) {
  return FindField(name, {{"archive_retention", &options.retention},
                          {"archive_interval", &options.interval},
                          {"local_bytes_max", &options.local_bytes_max},
                          {"archive_backlog_bytes_max", &options.backlog_bytes_max},
                          {"archive_close_timeout", &options.close_timeout}});
}

std::optional<OptionField> FindOption(ArchiveReaderOptions& options, std::string_view name) {
  return FindField(
      name, {{"poll_interval", &options.poll_interval}, {"cache_bytes", &options.cache_bytes}});
}

std::optional<OptionField> FindOption(ReaderOptions& options, std::string_view name) {
  return FindField(name, {{"poll_interval", &options.poll_interval}});
}

std::optional<OptionField> FindOption(ScrubOptions& options, std::string_view name) {
  return FindField(name,
                   {{"bytes_per_second", &options.bytes_per_second}, {"pause", &options.pause}});
}

std::optional<OptionField> FindOption(WriteOptions& options, std::string_view name) {
  return FindField(name, {{"durability", &options.durability},
                          {"expire_after", &options.expire_after},
                          {"applied_index", &options.applied_index}});
}

std::span<const std::string_view> EnumeratorNames(Durability) { return kDurabilityNames; }
std::span<const std::string_view> EnumeratorNames(WalAppend) { return kWalAppendNames; }
std::span<const std::string_view> EnumeratorNames(Compression) { return kCompressionNames; }

Result<void> CheckOptions(const Options& options) {
  for (const auto& any : kOptionTable) {
    FIRN_TRY(std::visit([&](const auto& row) { return CheckOptionRange(row, options.*row.member); },
                        any));
  }
  if (options.read_only && options.error_if_exists) {
    return BadOption("read_only", "conflicts with error_if_exists");
  }
  if (!options.create_if_missing && options.error_if_exists) {
    return BadOption("error_if_exists", "requires create_if_missing");
  }
  if (!options.wal && options.durability == Durability::kDisk) {
    return BadOption("durability", "cannot be kDisk with wal off");
  }
  return {};
}

std::shared_ptr<LiveOptions> MakeLiveOptions(const Options& options) {
  auto live = std::make_shared<LiveOptions>();
  ForEachOption([&](const auto& row) {
    if (row.live != nullptr) {
      (*live).*row.live = options.*row.member;
    }
  });
  return live;
}

void ApplyChanges(const MutableOptions& changed, Options& options) {
  ForEachOption([&](const auto& row) {
    if (row.change != nullptr && changed.*row.change) {
      options.*row.member = *(changed.*row.change);
    }
  });
}

void ApplyChanges(const MutableOptions& changed, LiveOptions& live) {
  ForEachOption([&](const auto& row) {
    if (row.live != nullptr && changed.*row.change) {
      live.*row.live = *(changed.*row.change);
    }
  });
}

}  // namespace firn
