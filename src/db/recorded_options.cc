// SPDX-License-Identifier: Apache-2.0
#include "db/recorded_options.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/list_items.h"
#include "db/follow/directory_source.h"
#include "db/option_table.h"
#include "db/option_values.h"
#include "db/version/level_sizing.h"
#include "db/version/superblock.h"

namespace firn {
namespace {

// The cluster level of the newest format of tables. Commands of release 0.6.0 write no newer one.
constexpr std::string_view kFormatLine = "format_level=9\n";

// The open refuses an enumerator that has no name, but only after this call.
std::string FormatRecordedValue(const OptionField& field) {
  const OptionValue value = field.Get();
  if (const bool* is_on = std::get_if<bool>(&value)) {
    return *is_on ? "true" : "false";
  }
  const auto number = std::get<std::uint64_t>(value);
  return number < field.enumerators().size() ? std::string(field.enumerators()[number])
                                             : std::to_string(number);
}

OptionValue ParseRecordedValue(std::string_view text) {
  if (text == "true" || text == "false") {
    return text == "true";
  }
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error == std::errc() && end == text.data() + text.size()) {
    return number;
  }
  return std::string(text);
}

}  // namespace

std::string EncodeRecordedOptions(const Options& options) {
  OptionValues values{.options = options};
  // By default this limit follows the size of a memtable, which a command chooses for itself.
  values.options.level0_bytes_max = LimitsOf(options).level0_bytes_max;
  std::string record;
  for (const OptionRow& row : OptionTable()) {
    if (row.is_recorded) {
      record.append(row.name).append("=").append(FormatRecordedValue(row.field(values))) += '\n';
    }
  }
  return record.append(kFormatLine);
}

std::optional<Options> ApplyRecordedOptions(std::string_view record, const Options& own) {
  if (record.empty()) {
    return std::nullopt;
  }
  OptionValues values{.options = own};
  OptionValues defaults;
  for (const std::string& line : ListItems(record, '\n')) {
    const std::size_t equals = line.find('=');
    const OptionRow* const row = FindOptionRow(line.substr(0, equals));
    if (row == nullptr || !row->is_recorded) {
      continue;
    }
    const OptionField field = row->field(values);
    if (field.Get() == row->field(defaults).Get() &&
        (!field.Set(ParseRecordedValue(line.substr(equals + 1))) || RangeProblem(*row, field))) {
      return std::nullopt;
    }
  }
  return std::move(values.options);
}

std::string ReadRecordedOptions(FileSystem& files, const std::string& directory) {
  return Superblock::Read(files, directory).value_or(SuperSlot{}).recorded_options;
}

Result<AdoptedOptions> AdoptOptions(const std::shared_ptr<FileSystem>& files,
                                    const std::string& directory, const Options& own) {
  const std::unique_ptr<FollowSource> source =
      MakeDirectorySource(files, files->CanonicalPath(directory));
  FIRN_TRY(source->Refresh());
  FIRN_TRY_ASSIGN(const std::shared_ptr<const VersionEdit> tree, source->ReadTree());
  const std::string record = ReadRecordedOptions(*files, directory);
  const std::optional<Options> recorded = ApplyRecordedOptions(record, own);
  AdoptedOptions adopted{.options = recorded.value_or(own)};
  // Recovery needs the retention, so every release keeps it in the manifest.
  adopted.options.keep_changes_for = tree->change_retention.value_or(std::chrono::seconds(0));
  // No other log can replay the writes of a command.
  adopted.empties_log = !std::exchange(adopted.options.wal, true);
  if (!recorded) {
    adopted.options.compact_when_idle = false;
  }
  return adopted;
}

}  // namespace firn
