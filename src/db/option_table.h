// SPDX-License-Identifier: Apache-2.0
//
// The one table of the options that a database is opened with. Validation, SetOptions, every
// binding and the server's settings read it. docs/internals/options.md shows how to add a row.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "db/option_field.h"
#include "db/tree/extended_options.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

struct LiveOptions;
struct OptionValues;

// The ways to open that an option is for.
enum class OptionScope : std::uint8_t {
  kAll,
  kArchive,  // A writer with an archive.
  kReader,   // The reader of a directory or of an archive.
  kArchiveReader,
};

// Inclusive. A duration counts milliseconds, and a string its bytes.
struct OptionRange {
  double min = 0;
  double max = 0;
};

struct OptionRow {
  constexpr OptionRow Range(double min, double max) const {
    OptionRow row = *this;
    row.range = std::optional(OptionRange{min, max});
    return row;
  }
  constexpr OptionRow For(OptionScope only) const {
    OptionRow row = *this;
    row.scope = only;
    return row;
  }
  // Offers the option in the server's configuration. Only for options that a replica honours, and
  // in which the members of a cluster may differ. The placeholder defaults to that of the type.
  constexpr OptionRow Setting(std::string_view setting_name, std::string_view help,
                              std::string_view value_name = {}) const {
    OptionRow row = *this;
    row.setting = setting_name;
    row.about = help;
    row.placeholder = value_name;
    return row;
  }
  // The server neither displays the setting nor accepts it as a flag.
  constexpr OptionRow Secret() const {
    OptionRow row = *this;
    row.is_secret = true;
    return row;
  }
  // A directory records the option, and commands adopt it (recorded_options.h). Only for a
  // boolean, an unsigned number or an enumeration that decides how the files are written.
  constexpr OptionRow Recorded() const {
    OptionRow row = *this;
    row.is_recorded = true;
    return row;
  }

  std::string_view name;
  OptionField (*field)(OptionValues& values) = nullptr;
  OptionScope scope = OptionScope::kAll;
  std::optional<OptionRange> range{};

  std::string_view setting{};  // Empty if the server does not offer the option.
  std::string_view about{};
  std::string_view placeholder{};
  bool is_secret = false;
  bool is_recorded = false;
};

std::span<const OptionRow> OptionTable();
// Returns null if there is no such option.
const OptionRow* FindOptionRow(std::string_view name);

// Returns the member that has this name, or nothing if the struct has no such option.
std::optional<OptionField> FindOption(OptionValues& values, std::string_view name);
std::optional<OptionField> FindOption(MutableOptions& options, std::string_view name);
std::optional<OptionField> FindOption(KeyspaceOptions& options, std::string_view name);
std::optional<OptionField> FindOption(ScrubOptions& options, std::string_view name);
std::optional<OptionField> FindOption(WriteOptions& options, std::string_view name);

// Returns nothing, or the rest of a sentence about the option: "is 0, must be in the range 1 to 9".
std::optional<std::string> RangeProblem(const OptionRow& row, const OptionField& field);

struct OptionProblem {
  const OptionRow* row;
  std::string predicate;  // As from RangeProblem.
};
// Finds the first option that is out of range or contradicts another.
std::optional<OptionProblem> FindOptionProblem(const Options& options,
                                               const ExtendedOptions& extended);
// Returns that as kInvalidArgument.
Result<void> CheckOptions(const Options& options, const ExtendedOptions& extended = {});

// The live options of a database that was just opened.
std::shared_ptr<LiveOptions> MakeLiveOptions(const Options& options);

// Copies the members of `changed` that are set, without checking them.
void ApplyChanges(const MutableOptions& changed, Options& options);
void ApplyChanges(const MutableOptions& changed, LiveOptions& live);

}  // namespace firn
