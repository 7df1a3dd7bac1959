// SPDX-License-Identifier: Apache-2.0
//
// Options and callbacks of firn/c.h.
#include <cstdlib>
#include <functional>
#include <map>

#include "bindings/c/handles.h"
#include "firn/resources.h"

namespace firn::c {
namespace {

// Takes over what a callback has allocated.
std::string Taken(char* bytes, std::size_t size) {
  std::string taken(View(bytes, size));
  std::free(bytes);
  return taken;
}

MergeFunction MergeFunctionOf(firn_merge_function function, void* context) {
  if (function == nullptr) {
    return nullptr;
  }
  return
      [=](std::string_view key, std::optional<std::string_view> value, std::string_view operand) {
        char* result = nullptr;
        std::size_t size = 0;
        // An empty value is there, and not NULL.
        const char* const bytes = value ? (value->data() == nullptr ? "" : value->data()) : nullptr;
        function(context, key.data(), key.size(), bytes, value.value_or("").size(), operand.data(),
                 operand.size(), &result, &size);
        return Taken(result, size);
      };
}

using SetOption = std::function<void(firn_options&, std::uint64_t)>;

template <typename T>
SetOption To(T Options::* member) {
  return [member](firn_options& options, std::uint64_t value) {
    options.options.*member = static_cast<T>(value);
  };
}
template <typename Duration>
SetOption ToTime(Duration Options::* member) {
  return [member](firn_options& options, std::uint64_t value) {
    options.options.*member =
        std::chrono::duration_cast<Duration>(std::chrono::milliseconds(value));
  };
}

const std::map<std::string_view, SetOption>& KnownOptions() {
  static const auto* const known = new std::map<std::string_view, SetOption>{
      {"create_if_missing", To(&Options::create_if_missing)},
      {"error_if_exists", To(&Options::error_if_exists)},
      {"in_memory", To(&Options::in_memory)},
      {"read_only", To(&Options::read_only)},
      {"memory_budget_bytes", To(&Options::memory_budget_bytes)},
      {"memtable_bytes", To(&Options::memtable_bytes)},
      {"durability", To(&Options::durability)},
      {"sync_interval", ToTime(&Options::sync_interval)},
      {"wal", To(&Options::wal)},
      {"wal_append", To(&Options::wal_append)},
      {"compression",
       [](firn_options& options, std::uint64_t value) {
         options.options.compression = static_cast<Compression>(value);
         options.keyspace.compression = static_cast<Compression>(value);
       }},
      {"expire_after",
       [](firn_options& options, std::uint64_t value) {
         options.keyspace.expire_after = std::chrono::milliseconds(value);
       }},
      {"block_bytes", To(&Options::block_bytes)},
      {"bloom_bits_per_key", To(&Options::bloom_bits_per_key)},
      {"table_bytes", To(&Options::table_bytes)},
      {"level0_tables_max", To(&Options::level0_tables_max)},
      {"level0_bytes_max", To(&Options::level0_bytes_max)},
      {"level1_bytes_max", To(&Options::level1_bytes_max)},
      {"level_ratio", To(&Options::level_ratio)},
      {"auto_compaction", To(&Options::auto_compaction)},
      {"compact_when_idle", To(&Options::compact_when_idle)},
      {"background_bytes_per_second", To(&Options::background_bytes_per_second)},
      {"keep_changes_for", ToTime(&Options::keep_changes_for)},
  };
  return *known;
}

firn_error* UnknownOption(const char* name) {
  return ErrorOf(Error{ErrorCode::kInvalidArgument,
                       std::string("this version knows no option \"") + name + "\""});
}

}  // namespace
}  // namespace firn::c

using namespace firn;
using namespace firn::c;

firn_options* firn_options_new(void) { return new firn_options; }
void firn_options_free(firn_options* options) { delete options; }
firn_error* firn_options_set(firn_options* options, const char* name, uint64_t value) {
  const auto found = KnownOptions().find(name);
  if (found == KnownOptions().end()) {
    return UnknownOption(name);
  }
  found->second(*options, value);
  return nullptr;
}

firn_resources* firn_resources_new(size_t memory_budget_bytes) {
  return new firn_resources{Resources::Make(memory_budget_bytes)};
}
void firn_resources_free(firn_resources* resources) { delete resources; }
void firn_options_set_resources(firn_options* options, const firn_resources* resources) {
  options->options.resources = resources == nullptr ? nullptr : resources->resources;
}

void firn_options_set_merge(firn_options* options, firn_merge_function function, void* context) {
  options->options.callbacks.merge = MergeFunctionOf(function, context);
}

void firn_options_set_merge_operator(firn_options* options, const char* keyspace,
                                     firn_merge_function function, void* context, int associative) {
  options->merge_operators[keyspace] = {.merge = MergeFunctionOf(function, context),
                                        .associative = associative != 0};
}

void firn_options_set_filter(firn_options* options, firn_filter_function function, void* context) {
  options->options.callbacks.filter = [=](std::string_view keyspace, std::string_view key,
                                          std::string_view value) {
    char* result = nullptr;
    std::size_t size = 0;
    const int verdict = function(context, std::string(keyspace).c_str(), key.data(), key.size(),
                                 value.data(), value.size(), &result, &size);
    return FilterVerdict{.action = static_cast<FilterVerdict::Action>(verdict),
                         .value = Taken(result, size)};
  };
}

void firn_options_set_event(firn_options* options, firn_event_function function, void* context) {
  options->options.callbacks.event = [=](const Event& event) {
    function(context, std::string(Name(event.kind)).c_str(), event.text.c_str());
  };
}

firn_write_options* firn_write_options_new(void) { return new firn_write_options; }
void firn_write_options_free(firn_write_options* options) { delete options; }
firn_error* firn_write_options_set(firn_write_options* options, const char* name, uint64_t value) {
  const std::string_view option = name;
  if (option == "durability") {
    options->options.durability = static_cast<Durability>(value);
  } else if (option == "expire_after") {
    options->options.expire_after = std::chrono::milliseconds(value);
  } else if (option == "applied_index") {
    options->options.applied_index = value;
  } else {
    return UnknownOption(name);
  }
  return nullptr;
}

firn_error* firn_set_option(firn_database* database, const char* name, uint64_t value) {
  const std::string_view option = name;
  ChangedOptions changed;
  if (option == "memory_budget_bytes") {
    changed.memory_budget_bytes = value;
  } else if (option == "memtable_bytes") {
    changed.memtable_bytes = value;
  } else if (option == "durability") {
    changed.durability = static_cast<Durability>(value);
  } else if (option == "auto_compaction") {
    changed.auto_compaction = value != 0;
  } else if (option == "compact_when_idle") {
    changed.compact_when_idle = value != 0;
  } else if (option == "background_bytes_per_second") {
    changed.background_bytes_per_second = value;
  } else {
    return UnknownOption(name);
  }
  return ErrorOf(database->database.SetOptions(changed));
}
