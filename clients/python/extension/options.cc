// SPDX-License-Identifier: Apache-2.0
#include "values.h"

#include <chrono>
#include <cmath>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace firn::python {
namespace {

template <typename T>
void Parse(const py::handle& value, T& field) {
  field = value.cast<T>();
}

template <typename Count, typename Unit>
void Parse(const py::handle& value, std::chrono::duration<Count, Unit>& field) {
  const double seconds = py::hasattr(value, "total_seconds")
                             ? Call(value.attr("total_seconds")).cast<double>()
                             : value.cast<double>();
  const double count = std::ceil(seconds * Unit::den / Unit::num);
  if (!(std::abs(count) < 9e18)) {
    throw py::value_error("the duration in seconds is out of range");
  }
  field = std::chrono::duration<Count, Unit>(static_cast<Count>(count));
}

template <typename T, std::size_t Size>
T ParseEnum(const py::handle& value, const std::pair<std::string_view, T> (&names)[Size]) {
  const auto name = value.cast<std::string>();
  std::string known;
  for (const auto& [each, enumerator] : names) {
    if (name == each) {
      return enumerator;
    }
    known.append(known.empty() ? "" : ", ").append(each);
  }
  throw Failure({ErrorCode::kInvalidArgument, "'" + name + "' is not one of " + known});
}

void Parse(const py::handle& value, Compression& field) {
  using enum Compression;
  field = ParseEnum<Compression>(value, {{"none", kNone}, {"lz4", kLz4}, {"zstd", kZstd}});
}

void Parse(const py::handle& value, Durability& field) {
  using enum Durability;
  field = ParseEnum<Durability>(value, {{"process", kProcess}, {"disk", kDisk}});
}

void Parse(const py::handle& value, WalAppend& field) {
  using enum WalAppend;
  field = ParseEnum<WalAppend>(value, {{"auto", kAuto}, {"write", kWrite}, {"mapped", kMapped}});
}

template <typename T>
void Parse(const py::handle& value, std::optional<T>& field) {
  field.reset();
  if (!value.is_none()) {
    Parse(value, field.emplace());
  }
}

template <typename Options>
using Setter = void (*)(Options&, const py::handle&);

template <typename Options, auto Member>
void Set(Options& options, const py::handle& value) {
  Parse(value, options.*Member);
}

template <typename Options>
Options Read(const std::map<std::string_view, Setter<Options>>& known,
             const py::kwargs& arguments) {
  Options options;
  for (const auto& [name, value] : arguments) {
    const auto text = py::cast<std::string>(name);
    const auto setter = known.find(text);
    if (setter == known.end()) {
      throw py::type_error("unknown option '" + text + "'");
    }
    try {
      setter->second(options, value);
    } catch (const py::cast_error&) {
      throw py::type_error("option " + text + " cannot be " +
                           py::cast<std::string>(py::repr(value)));
    }
  }
  return options;
}

}  // namespace

Options OptionsOf(const py::kwargs& arguments) {
  static const std::map<std::string_view, Setter<Options>> known = {
      {"create_if_missing", Set<Options, &Options::create_if_missing>},
      {"error_if_exists", Set<Options, &Options::error_if_exists>},
      {"in_memory", Set<Options, &Options::in_memory>},
      {"read_only", Set<Options, &Options::read_only>},
      {"memory_budget_bytes", Set<Options, &Options::memory_budget_bytes>},
      {"memtable_bytes", Set<Options, &Options::memtable_bytes>},
      {"durability", Set<Options, &Options::durability>},
      {"sync_interval", Set<Options, &Options::sync_interval>},
      {"wal", Set<Options, &Options::wal>},
      {"wal_append", Set<Options, &Options::wal_append>},
      {"compression", Set<Options, &Options::compression>},
      {"block_bytes", Set<Options, &Options::block_bytes>},
      {"bloom_bits_per_key", Set<Options, &Options::bloom_bits_per_key>},
      {"table_bytes", Set<Options, &Options::table_bytes>},
      {"level0_tables_max", Set<Options, &Options::level0_tables_max>},
      {"level0_bytes_max", Set<Options, &Options::level0_bytes_max>},
      {"level1_bytes_max", Set<Options, &Options::level1_bytes_max>},
      {"level_ratio", Set<Options, &Options::level_ratio>},
      {"auto_compaction", Set<Options, &Options::auto_compaction>},
      {"compact_when_idle", Set<Options, &Options::compact_when_idle>},
      {"background_bytes_per_second", Set<Options, &Options::background_bytes_per_second>},
      {"change_retention", Set<Options, &Options::keep_changes_for>},
      {"keep_changes_for", Set<Options, &Options::keep_changes_for>},
  };
  if (arguments.contains("change_retention") && arguments.contains("keep_changes_for")) {
    throw py::type_error("keep_changes_for is an alias of change_retention: pass only one");
  }
  return Read(known, arguments);
}

MutableOptions MutableOptionsOf(const py::kwargs& arguments) {
  using Mutable = MutableOptions;
  static const std::map<std::string_view, Setter<Mutable>> known = {
      {"memory_budget_bytes", Set<Mutable, &Mutable::memory_budget_bytes>},
      {"memtable_bytes", Set<Mutable, &Mutable::memtable_bytes>},
      {"durability", Set<Mutable, &Mutable::durability>},
      {"auto_compaction", Set<Mutable, &Mutable::auto_compaction>},
      {"compact_when_idle", Set<Mutable, &Mutable::compact_when_idle>},
      {"background_bytes_per_second", Set<Mutable, &Mutable::background_bytes_per_second>},
  };
  return Read(known, arguments);
}

ScrubOptions ScrubOptionsOf(const py::kwargs& arguments) {
  static const std::map<std::string_view, Setter<ScrubOptions>> known = {
      {"bytes_per_second", Set<ScrubOptions, &ScrubOptions::bytes_per_second>},
      {"pause", Set<ScrubOptions, &ScrubOptions::pause>},
  };
  return Read(known, arguments);
}

KeyspaceOptions KeyspaceOptionsOf(const py::kwargs& arguments) {
  static const std::map<std::string_view, Setter<KeyspaceOptions>> known = {
      {"compression", Set<KeyspaceOptions, &KeyspaceOptions::compression>},
      {"expire_after", Set<KeyspaceOptions, &KeyspaceOptions::expire_after>},
  };
  return Read(known, arguments);
}

WriteOptions WriteOptionsOf(const py::handle& durability, const py::handle& expire_after) {
  WriteOptions options;
  Parse(durability, options.durability);
  Parse(expire_after, options.expire_after);
  return options;
}

}  // namespace firn::python
