// SPDX-License-Identifier: Apache-2.0
//
// The setters of OpenOptions, and the shorthands that forward to it. Each way to open is defined
// beside what it opens: in database.cc, reader.cc and archive/archive.cc.
#include "firn/open_options.h"

#include <optional>

#include "db/option_field.h"
#include "db/option_table.h"
#include "db/option_values.h"
#include "db/size_options.h"

namespace firn {
namespace {

OpenOptions& SetByName(OpenOptions& options, std::string_view name, const OptionValue& value) {
  OptionValues& values = options.values();
  const std::optional<OptionField> field = FindOption(values, name);
  const bool is_set = field && field->Set(WithSizeParsed(name, value));
  if (!is_set && values.status) {
    values.status = Error{ErrorCode::kInvalidArgument,
                          "option " + std::string(name) +
                              (field ? " must be " + field->DescribeType() : " is unknown")};
  }
  return options;
}

}  // namespace

OpenOptions::OpenOptions() : values_(std::make_unique<OptionValues>()) {}
OpenOptions::OpenOptions(const Options& options) : OpenOptions() { values_->options = options; }
OpenOptions::OpenOptions(const OpenOptions& other)
    : values_(std::make_unique<OptionValues>(*other.values_)) {}
OpenOptions::~OpenOptions() = default;

OpenOptions& OpenOptions::operator=(const OpenOptions& other) {
  if (this != &other) {
    *values_ = *other.values_;
  }
  return *this;
}

Options& OpenOptions::options() { return values_->options; }
const Options& OpenOptions::options() const { return values_->options; }
OptionValues& OpenOptions::values() { return *values_; }

OpenOptions& OpenOptions::SetMergeOperator(std::string_view keyspace,
                                           const MergeOperator& merge_operator) {
  values_->merge_operators[std::string(keyspace)] = merge_operator;
  return *this;
}

OpenOptions& OpenOptions::SetMergeOperators(const MergeOperators& merge_operators) {
  values_->merge_operators = merge_operators;
  return *this;
}

OpenOptions& OpenOptions::SetPollInterval(std::chrono::milliseconds interval) {
  values_->extended.poll_interval = interval;
  return *this;
}

OpenOptions& OpenOptions::SetArchiveReaderCache(const std::string& directory, std::uint64_t bytes) {
  values_->extended.cache_directory = directory;
  values_->extended.cache_bytes = bytes;
  return *this;
}

OpenOptions& OpenOptions::Set(std::string_view name, double value) {
  return SetByName(*this, name, value);
}

OpenOptions& OpenOptions::Set(std::string_view name, std::chrono::milliseconds value) {
  return SetByName(*this, name, value);
}

OpenOptions& OpenOptions::Set(std::string_view name, std::string_view value) {
  return SetByName(*this, name, std::string(value));
}

OpenOptions& OpenOptions::SetBoolean(std::string_view name, bool value) {
  return SetByName(*this, name, value);
}

OpenOptions& OpenOptions::SetSigned(std::string_view name, std::int64_t value) {
  return value < 0 ? Set(name, static_cast<double>(value))
                   : SetUnsigned(name, static_cast<std::uint64_t>(value));
}

OpenOptions& OpenOptions::SetUnsigned(std::string_view name, std::uint64_t value) {
  return SetByName(*this, name, value);
}

Result<Database> Database::Open(const std::string& directory, const Options& options) {
  return OpenOptions(options).Open(directory);
}

Result<Database> Database::Open(const std::string& directory, const Options& options,
                                const MergeOperators& merge_operators) {
  return OpenOptions(options).SetMergeOperators(merge_operators).Open(directory);
}

Result<Reader> Reader::Open(const std::string& directory, const Options& options,
                            const ReaderOptions& reader_options) {
  return OpenOptions(options)
      .SetMergeOperators(reader_options.merge_operators)
      .SetPollInterval(reader_options.poll_interval)
      .OpenReader(directory);
}

}  // namespace firn
