// SPDX-License-Identifier: Apache-2.0
#include "db/option_table.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <initializer_list>
#include <iterator>
#include <type_traits>
#include <utility>
#include <variant>

#include "db/option_values.h"
#include "db/tree/engine_setup.h"

namespace firn {
namespace {

template <auto Member>
OptionField FieldOfMember(OptionValues& values) {
  if constexpr (std::is_invocable_v<decltype(Member), Options&>) {
    return &(values.options.*Member);
  } else if constexpr (std::is_invocable_v<decltype(Member), ArchiveOptions&>) {
    return &(values.archive.*Member);
  } else {
    return &(values.extended.*Member);
  }
}

template <>
OptionField FieldOfMember<&ArchiveOptions::retention>(OptionValues& values) {
  return OptionField(&values.archive.retention).Noting(values.is_archive_retention_named);
}

template <>
OptionField FieldOfMember<&Options::durability>(OptionValues& values) {
  return OptionField(&values.options.durability).Noting(values.is_durability_named);
}

template <auto Member>
constexpr OptionRow Option(std::string_view name) {
  return {.name = name, .field = &FieldOfMember<Member>};
}

// CheckOptions reports the first row that is out of range. An alias is a second row for a member.
constexpr OptionRow kOptionTable[] = {
    Option<&Options::create_if_missing>("create_if_missing"),
    Option<&Options::error_if_exists>("error_if_exists"),
    Option<&Options::in_memory>("in_memory"),
    Option<&Options::read_only>("read_only"),
    Option<&Options::memory_budget_bytes>("memory_budget_bytes")
        .Range(64ULL << 10, 16ULL << 40)
        .Setting(
            "memory",
            "Memory budget for memtables, the block cache and filters; the default shrinks to a "
            "quarter of a container's limit"),
    Option<&Options::memtable_bytes>("memtable_bytes")
        .Range(1ULL << 10, 4ULL << 30)
        .Setting("memtable", "Memtable size that triggers a flush"),
    Option<&Options::block_bytes>("block_bytes")
        .Recorded()
        .Range(1ULL << 10, 1ULL << 20)
        .Setting("block-size", "Uncompressed size of a data block"),
    Option<&Options::bloom_bits_per_key>("bloom_bits_per_key")
        .Recorded()
        .Range(0, 32)
        .Setting("bloom-bits", "Bloom filter bits per key; 0 disables filters"),
    Option<&Options::table_bytes>("table_bytes")
        .Recorded()
        .Range(4ULL << 10, 1ULL << 30)
        .Setting("table-size", "Target size of the tables that compactions write"),
    Option<&Options::level0_tables_max>("level0_tables_max")
        .Recorded()
        .Range(1, 1000)
        .Setting("level0-tables", "Number of level 0 tables that triggers a compaction"),
    Option<&Options::level0_bytes_max>("level0_bytes_max")
        .Recorded()
        .Setting("level0-size", "Size of level 0 that triggers a compaction; 0 follows --memtable"),
    Option<&Options::level1_bytes_max>("level1_bytes_max")
        .Recorded()
        .Setting("level1-size", "Size above which level 1 is compacted; 0 follows the data"),
    Option<&Options::level_ratio>("level_ratio")
        .Recorded()
        .Range(2, 100)
        .Setting("level-ratio", "Largest size ratio between adjacent deeper levels"),
    Option<&Options::durability>("durability"),
    Option<&Options::wal>("wal").Recorded(),
    Option<&Options::wal_append>("wal_append").Recorded(),
    Option<&Options::compression>("compression")
        .Recorded()
        .Setting("compression", "Block compression: dense, none, lz4 or zstd", "CODEC"),
    Option<&Options::sync_interval>("sync_interval").Range(0, 3'600'000),
    Option<&Options::auto_compaction>("auto_compaction")
        .Recorded()
        .Setting("auto-compaction", "Compact tables automatically"),
    Option<&Options::compact_when_idle>("compact_when_idle")
        .Recorded()
        .Setting("compact-when-idle",
                 "Compact before a level is full if that frees space or speeds up reads"),
    Option<&Options::background_bytes_per_second>("background_bytes_per_second")
        .Setting("background-rate",
                 "Bytes that compactions may write per second; 0 means no limit"),
    Option<&Options::background_threads>("background_threads")
        .Range(0, 1024)
        .Setting("background-threads",
                 "Threads for compaction and compression; 0 means one per CPU, at least two"),
    Option<&Options::keep_changes_for>("keep_changes_for"),
    Option<&Options::keep_changes_for>("change_retention"),

    // The archive and the readers check the ranges of these when they use them.
    Option<&ArchiveOptions::retention>("archive_retention").For(OptionScope::kArchive),
    Option<&ArchiveOptions::interval>("archive_interval").For(OptionScope::kArchive),
    Option<&ArchiveOptions::local_bytes_max>("local_bytes_max").For(OptionScope::kArchive),
    Option<&ArchiveOptions::backlog_bytes_max>("archive_backlog_bytes_max")
        .For(OptionScope::kArchive),
    Option<&ArchiveOptions::close_timeout>("archive_close_timeout").For(OptionScope::kArchive),
    Option<&ExtendedOptions::archive_take_over>("archive_take_over")
        .For(OptionScope::kArchive)
        .Setting("archive-take-over",
                 "Archive even if another copy of the data directory has continued the archive"),
    Option<&ExtendedOptions::poll_interval>("poll_interval").For(OptionScope::kReader),
    Option<&ExtendedOptions::cache_directory>("cache_directory").For(OptionScope::kArchiveReader),
    Option<&ExtendedOptions::cache_bytes>("cache_bytes").For(OptionScope::kArchiveReader),
};

constexpr std::string_view kDurabilityNames[] = {"process", "disk"};
constexpr std::string_view kWalAppendNames[] = {"auto", "write", "mapped"};
constexpr std::string_view kCompressionNames[] = {"none", "lz4", "zstd", "dense"};

// An option that SetOptions changes. Without `live`, Engine::SetOptions must apply it.
template <typename T>
struct MutableOption {
  MutableOption(std::string_view option_name, T Options::* option_member,
                std::optional<T> MutableOptions::* requested,
                std::atomic<T> LiveOptions::* published = nullptr)
      : name(option_name), member(option_member), change(requested), live(published) {}

  std::string_view name;
  T Options::* member;
  std::optional<T> MutableOptions::* change;
  std::atomic<T> LiveOptions::* live;
};

template <typename Visit>
void ForEachMutableOption(const Visit& visit) {
  visit(MutableOption("memory_budget_bytes", &Options::memory_budget_bytes,
                      &MutableOptions::memory_budget_bytes));
  visit(MutableOption("memtable_bytes", &Options::memtable_bytes, &MutableOptions::memtable_bytes));
  visit(MutableOption("durability", &Options::durability, &MutableOptions::durability,
                      &LiveOptions::durability));
  visit(MutableOption("auto_compaction", &Options::auto_compaction,
                      &MutableOptions::auto_compaction, &LiveOptions::auto_compaction));
  visit(MutableOption("compact_when_idle", &Options::compact_when_idle,
                      &MutableOptions::compact_when_idle, &LiveOptions::compact_when_idle));
  visit(MutableOption("background_bytes_per_second", &Options::background_bytes_per_second,
                      &MutableOptions::background_bytes_per_second,
                      &LiveOptions::background_bytes_per_second));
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

}  // namespace

std::span<const OptionRow> OptionTable() { return kOptionTable; }

const OptionRow* FindOptionRow(std::string_view name) {
  const OptionRow* const row = std::ranges::find(kOptionTable, name, &OptionRow::name);
  return row != std::end(kOptionTable) ? row : nullptr;
}

std::optional<OptionField> FindOption(OptionValues& values, std::string_view name) {
  const OptionRow* const row = FindOptionRow(name);
  return row != nullptr ? std::optional(row->field(values)) : std::nullopt;
}

std::optional<OptionField> FindOption(MutableOptions& options, std::string_view name) {
  std::optional<OptionField> found;
  ForEachMutableOption([&](const auto& option) {
    if (option.name == name) {
      found.emplace(&(options.*option.change));
    }
  });
  return found;
}

std::optional<OptionField> FindOption(KeyspaceOptions& options, std::string_view name) {
  return FindField(
      name, {{"compression", &options.compression}, {"expire_after", &options.expire_after}});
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

std::optional<std::string> RangeProblem(const OptionRow& row, const OptionField& field) {
  if (!row.range && field.type() != OptionType::kEnum) {
    return std::nullopt;
  }
  const OptionRange range =
      row.range.value_or(OptionRange{.max = static_cast<double>(field.enumerators().size()) - 1});
  const auto check = [&](double number, const std::string& shown) -> std::optional<std::string> {
    if (number >= range.min && number <= range.max) {
      return std::nullopt;
    }
    return "is " + shown + ", must be in the range " + FormatReal(range.min) + " to " +
           FormatReal(range.max);
  };
  const auto check_count = [&](std::uint64_t count, const char* unit) {
    return check(static_cast<double>(count), std::to_string(count) + unit);
  };
  const OptionValue value = field.Get();
  if (const auto* count = std::get_if<std::uint64_t>(&value)) {
    return check_count(*count, "");
  }
  if (const auto* duration = std::get_if<std::chrono::milliseconds>(&value)) {
    return check(static_cast<double>(duration->count()), std::to_string(duration->count()));
  }
  if (const auto* text = std::get_if<std::string>(&value)) {
    return check_count(text->size(), " bytes long");  // The bytes may be a secret.
  }
  const auto* number = std::get_if<double>(&value);
  return number != nullptr ? check(*number, FormatReal(*number)) : std::nullopt;
}

std::optional<OptionProblem> FindOptionProblem(const Options& options,
                                               const ExtendedOptions& extended) {
  OptionValues values{.options = options, .extended = extended};
  for (const OptionRow& row : kOptionTable) {
    if (std::optional<std::string> problem = RangeProblem(row, row.field(values))) {
      return OptionProblem{&row, *std::move(problem)};
    }
  }
  if (options.read_only && options.error_if_exists) {
    return OptionProblem{FindOptionRow("read_only"), "conflicts with error_if_exists"};
  }
  if (!options.create_if_missing && options.error_if_exists) {
    return OptionProblem{FindOptionRow("error_if_exists"), "requires create_if_missing"};
  }
  return std::nullopt;
}

Result<void> CheckOptions(const Options& options, const ExtendedOptions& extended) {
  if (const std::optional<OptionProblem> problem = FindOptionProblem(options, extended)) {
    return Error{ErrorCode::kInvalidArgument,
                 "option " + std::string(problem->row->name) + " " + problem->predicate};
  }
  return {};
}

std::shared_ptr<LiveOptions> MakeLiveOptions(const Options& options) {
  auto live = std::make_shared<LiveOptions>();
  ForEachMutableOption([&](const auto& option) {
    if (option.live != nullptr) {
      (*live).*option.live = options.*option.member;
    }
  });
  return live;
}

void ApplyChanges(const MutableOptions& changed, Options& options) {
  ForEachMutableOption([&](const auto& option) {
    if (changed.*option.change) {
      options.*option.member = *(changed.*option.change);
    }
  });
}

void ApplyChanges(const MutableOptions& changed, LiveOptions& live) {
  ForEachMutableOption([&](const auto& option) {
    if (option.live != nullptr && changed.*option.change) {
      live.*option.live = *(changed.*option.change);
    }
  });
}

}  // namespace firn
