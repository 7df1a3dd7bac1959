// SPDX-License-Identifier: Apache-2.0
//
// Implements the functions of firn/c.h that set options by name.
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "bindings/c/handles.h"
#include "db/option_field.h"
#include "db/option_table.h"
#include "db/size_options.h"
#include "firn/c.h"

namespace firn::c {
namespace {

firn_error* OptionError(const char* name, const std::string& predicate) {
  return ErrorOf(
      {ErrorCode::kInvalidArgument, "option \"" + std::string(name) + "\" " + predicate});
}

firn_error* Assign(const OptionField& field, const char* name, const OptionValue& value) {
  return field.Set(value) ? nullptr : OptionError(name, "must be " + field.DescribeType());
}

// In C, an integer stands for a value of any type but a string.
firn_error* Assign(const OptionField& field, const char* name, std::uint64_t value) {
  bool fits = false;
  switch (field.type()) {
    case OptionType::kBoolean: fits = field.Set(value != 0); break;
    case OptionType::kUnsigned:
    case OptionType::kEnum: fits = field.Set(value); break;
    case OptionType::kSigned:
    case OptionType::kReal:
      fits = field.Set(static_cast<double>(static_cast<std::int64_t>(value)));
      break;
    case OptionType::kDuration:
      fits = std::in_range<std::int64_t>(value) && field.Set(std::chrono::milliseconds(value));
      break;
    case OptionType::kString: return OptionError(name, "must be " + field.DescribeType());
  }
  return fits ? nullptr : OptionError(name, "is out of range: " + std::to_string(value));
}

template <typename Struct, typename Value>
firn_error* SetOption(Struct& options, const char* name, const Value& value) {
  const std::optional<OptionField> field = FindOption(options, name);
  return field ? Assign(*field, name, value) : OptionError(name, "is unknown");
}

// One object holds the options of a database and those of a keyspace. A name may be in both.
template <typename Value>
firn_error* SetOpenOption(firn_options& options, const char* name, const Value& value) {
  if (const std::optional<OptionField> field = FindOption(options.keyspace, name)) {
    firn_error* const error = Assign(*field, name, value);
    if (error != nullptr || FindOptionRow(name) == nullptr) {
      return error;
    }
  }
  return SetOption(options.open.values(), name, value);
}

}  // namespace
}  // namespace firn::c

using namespace firn;
using namespace firn::c;

firn_error* firn_options_set(firn_options* options, const char* name, uint64_t value) {
  // firn/c.h promises that this fails, so later codecs are set by name.
  if (std::string_view(name) == "compression" &&
      value == static_cast<std::uint64_t>(Compression::kDense)) {
    return OptionError(name, "is out of range: 3");
  }
  return SetOpenOption(*options, name, value);
}

firn_error* firn_options_set_double(firn_options* options, const char* name, double value) {
  return SetOpenOption(*options, name, OptionValue(value));
}

firn_error* firn_options_set_string(firn_options* options, const char* name, const char* value,
                                    size_t value_size) {
  return SetOpenOption(*options, name, WithSizeParsed(name, std::string(View(value, value_size))));
}

firn_error* firn_write_options_set(firn_write_options* options, const char* name, uint64_t value) {
  if (std::string_view(name) == "expire_after" && value == FIRN_NEVER_EXPIRES) {
    options->options.expire_after = kNeverExpires;
    return nullptr;
  }
  return SetOption(options->options, name, value);
}

firn_error* firn_set_option(firn_database* database, const char* name, uint64_t value) {
  MutableOptions changed;
  firn_error* const error = SetOption(changed, name, value);
  return error != nullptr ? error : ErrorOf(database->database.SetOptions(changed));
}
