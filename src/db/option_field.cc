// SPDX-License-Identifier: Apache-2.0
#include "db/option_field.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

#include "base/duration.h"

namespace firn {
namespace {

// A larger double may stand for several integers.
bool IsExactInteger(double number) {
  return std::abs(number) < 0x1p53 && std::trunc(number) == number;
}

}  // namespace

std::string FormatReal(double number) {
  if (IsExactInteger(number)) {
    return std::to_string(static_cast<std::int64_t>(number));
  }
  std::array<char, 32> text{};
  return {text.data(), std::to_chars(text.data(), text.data() + text.size(), number).ptr};
}

std::string OptionField::DescribeType() const {
  switch (type_) {
    case OptionType::kBoolean: return "a boolean";
    case OptionType::kUnsigned: return "an integer from 0 to " + std::to_string(max_);
    case OptionType::kSigned:
      return "an integer from -" + std::to_string(max_ + 1) + " to " + std::to_string(max_);
    case OptionType::kReal: return "a finite number";
    case OptionType::kDuration: return "a duration";
    case OptionType::kString: return "a string";
    case OptionType::kEnum: break;
  }
  std::string text;
  for (const std::string_view name : enumerators_) {
    text.append(text.empty() ? "one of " : ", ").append(name);
  }
  return text;
}

bool OptionField::Set(const OptionValue& value) const {
  if (const auto* number = std::get_if<std::uint64_t>(&value)) {
    return SetUnsigned(*number);
  }
  if (const auto* number = std::get_if<double>(&value)) {
    return SetReal(*number);
  }
  if (const auto* text = std::get_if<std::string>(&value)) {
    if (type_ == OptionType::kDuration) {
      const auto duration = ParseDuration(*text);
      return duration && StoreIf(true, *duration);
    }
    const auto index = std::ranges::find(enumerators_, *text) - enumerators_.begin();
    return type_ == OptionType::kEnum ? SetUnsigned(static_cast<std::uint64_t>(index))
                                      : StoreIf(type_ == OptionType::kString, value);
  }
  if (std::holds_alternative<bool>(value)) {
    return StoreIf(type_ == OptionType::kBoolean, value);
  }
  const bool is_empty = std::holds_alternative<std::monostate>(value);
  return StoreIf(is_empty ? is_optional_ : type_ == OptionType::kDuration, value);
}

bool OptionField::SetUnsigned(std::uint64_t number) const {
  if (type_ == OptionType::kUnsigned || type_ == OptionType::kEnum) {
    return StoreIf(number <= max_, number);
  }
  return SetReal(static_cast<double>(number));
}

bool OptionField::SetReal(double number) const {
  if (type_ == OptionType::kUnsigned) {
    return IsExactInteger(number) && number >= 0 && SetUnsigned(static_cast<std::uint64_t>(number));
  }
  if (type_ == OptionType::kSigned) {
    const auto max = static_cast<double>(max_);
    return StoreIf(IsExactInteger(number) && number >= -max - 1 && number <= max, number);
  }
  return StoreIf(type_ == OptionType::kReal && std::isfinite(number), number);
}

bool OptionField::StoreIf(bool fits, const OptionValue& value) const {
  if (fits) {
    set_(member_, value);
    if (was_set_ != nullptr) {
      *was_set_ = true;
    }
  }
  return fits;
}

}  // namespace firn
