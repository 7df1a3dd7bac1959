// SPDX-License-Identifier: Apache-2.0
#include "server/config/setting_options.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/duration.h"
#include "base/text/byte_size.h"
#include "db/option_values.h"
#include "db/size_options.h"
#include "server/config/config.h"
#include "server/config/setting_values.h"

namespace firn::server {
namespace {

bool IsSize(const OptionRow& row) { return IsSizeOption(row.name); }

template <typename T>
Result<OptionValue> AsOptionValue(Result<T> parsed) {
  return parsed ? Result<OptionValue>(*parsed) : std::move(parsed).error();
}

Result<OptionValue> ParseOptionValue(const OptionRow& row, const OptionField& field,
                                     std::string_view text) {
  if (text.empty() && field.is_optional()) {
    return OptionValue();
  }
  switch (field.type()) {
    case OptionType::kBoolean: return AsOptionValue(ParseBoolean(text));
    case OptionType::kDuration: return AsOptionValue(ParseTime(text));
    case OptionType::kUnsigned: {
      const auto max = static_cast<std::uint64_t>(row.range ? row.range->max : 0);
      return IsSize(row) ? AsOptionValue(ParseBytes(text))
                         : AsOptionValue(ParseCount(text, std::max(max, kSettingCountMax)));
    }
    case OptionType::kEnum:
    case OptionType::kString: return OptionValue(std::string(text));
    case OptionType::kSigned:
    case OptionType::kReal: break;
  }
  double number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) {
    return InvalidInput(text, field.DescribeType());
  }
  return OptionValue(number);
}

std::string_view PlaceholderOf(const OptionRow& row, OptionType type) {
  switch (type) {
    case OptionType::kBoolean: return "";
    case OptionType::kUnsigned: return IsSize(row) ? "BYTES" : "N";
    case OptionType::kSigned: return "N";
    case OptionType::kReal: return "NUMBER";
    case OptionType::kDuration: return "TIME";
    case OptionType::kEnum: return "MODE";
    case OptionType::kString: break;
  }
  return row.is_secret ? "SECRET" : "TEXT";
}

}  // namespace

Result<void> ParseOption(const OptionRow& row, const OptionField& field, std::string_view text) {
  FIRN_TRY_ASSIGN(const OptionValue value, ParseOptionValue(row, field, text));
  return field.Set(value) ? Result<void>() : InvalidInput(text, field.DescribeType());
}

std::string FormatOption(const OptionRow& row, const OptionField& field) {
  const OptionValue value = field.Get();
  if (std::holds_alternative<std::monostate>(value)) {
    return "";
  }
  switch (field.type()) {
    case OptionType::kBoolean: return FormatBoolean(std::get<bool>(value));
    case OptionType::kUnsigned:
      return IsSize(row) ? text::ExactSize(std::get<std::uint64_t>(value))
                         : std::to_string(std::get<std::uint64_t>(value));
    case OptionType::kSigned:
    case OptionType::kReal: return FormatReal(std::get<double>(value));
    case OptionType::kDuration: return FormatDuration(std::get<std::chrono::milliseconds>(value));
    case OptionType::kEnum: return std::string(field.enumerators()[std::get<std::uint64_t>(value)]);
    case OptionType::kString: break;
  }
  return std::get<std::string>(value);
}

Setting SettingOf(const OptionRow& row) {
  const auto set = [&row](Config& config, std::string_view text) -> Result<void> {
    OptionValues values{.options = config.engine, .extended = config.extended};
    FIRN_TRY(ParseOption(row, row.field(values), text));
    config.engine = std::move(values.options);
    config.extended = std::move(values.extended);
    return {};
  };
  const auto get = [&row](const Config& config) {
    OptionValues values{.options = config.engine, .extended = config.extended};
    return FormatOption(row, row.field(values));
  };
  OptionValues defaults;
  const OptionType type = row.field(defaults).type();
  return {.name = row.setting,
          .placeholder = row.placeholder.empty() ? PlaceholderOf(row, type) : row.placeholder,
          .about = row.about,
          .set = set,
          .get = get,
          .is_secret = row.is_secret,
          .is_real = type == OptionType::kReal};
}

}  // namespace firn::server
