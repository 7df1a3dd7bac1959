// SPDX-License-Identifier: Apache-2.0
//
// Reads and writes an option without knowing its C++ type. A binding converts its own values once
// for each OptionType, so a new option, or a new enumeration, needs no code there.
#pragma once

#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>

#include "firn/options.h"

namespace firn {

// Each with the C++ types that have it, and the OptionValue that it reads as.
enum class OptionType : std::uint8_t {
  kBoolean,
  kUnsigned,  // Up to 64 bits; uint64_t. Also accepts a double that is a whole number.
  kSigned,    // Up to 32 bits; double. Also accepts a uint64_t.
  kReal,      // double. Also accepts a uint64_t. Always finite.
  kDuration,  // Milliseconds or coarser; milliseconds. Rounds up, because 0 disables a feature.
  kEnum,      // Any with EnumeratorNames; uint64_t. Also accepts an enumerator's name.
  kString,    // std::string, with any bytes.
};

// The monostate is the value of an empty std::optional.
using OptionValue = std::variant<std::monostate, bool, std::uint64_t, double,
                                 std::chrono::milliseconds, std::string>;

// The names of an enumeration's values, indexed by value. The argument only selects the type.
std::span<const std::string_view> EnumeratorNames(Durability);
std::span<const std::string_view> EnumeratorNames(WalAppend);
std::span<const std::string_view> EnumeratorNames(Compression);

// The shortest text that reads back as the same number. Whole numbers have no exponent.
std::string FormatReal(double number);

// Points to a member of an options struct, which may be a std::optional.
class OptionField {
 public:
  template <typename T>
  OptionField(T* member) : member_(member), get_(&Load<T>), set_(&Store<T>) {
    NoteType<T>();
  }
  template <typename T>
  OptionField(std::optional<T>* member)
      : member_(member), get_(&LoadOptional<T>), set_(&StoreOptional<T>), is_optional_(true) {
    NoteType<T>();
  }

  // Makes a successful Set raise `was_set`, which tells a default from the same value by name.
  OptionField Noting(bool& was_set) const {
    OptionField field = *this;
    field.was_set_ = &was_set;
    return field;
  }

  OptionType type() const { return type_; }
  bool is_optional() const { return is_optional_; }
  std::span<const std::string_view> enumerators() const { return enumerators_; }
  // For messages: "an integer from 0 to 255", "one of process, disk".
  std::string DescribeType() const;

  OptionValue Get() const { return get_(member_); }
  // Returns false, and changes nothing, if the member cannot hold the value.
  [[nodiscard]] bool Set(const OptionValue& value) const;

  bool operator==(const OptionField& other) const { return member_ == other.member_; }

 private:
  template <typename T>
  static constexpr bool kIsDuration = requires { typename T::period; };
  // The alternative of OptionValue that a T reads as.
  template <typename T>
  using Carrier = std::conditional_t<
      kIsDuration<T>, std::chrono::milliseconds,
      std::conditional_t<std::is_class_v<T> || std::is_same_v<T, bool>, T,
                         std::conditional_t<std::is_signed_v<T>, double, std::uint64_t>>>;

  template <typename T>
  void NoteType() {
    if constexpr (std::is_same_v<T, bool>) {
      type_ = OptionType::kBoolean;
    } else if constexpr (std::is_integral_v<T>) {
      static_assert(std::is_unsigned_v<T> || sizeof(T) <= sizeof(std::int32_t));
      type_ = std::is_unsigned_v<T> ? OptionType::kUnsigned : OptionType::kSigned;
      max_ = std::numeric_limits<T>::max();
    } else if constexpr (std::is_same_v<T, double>) {
      type_ = OptionType::kReal;
    } else if constexpr (kIsDuration<T>) {
      type_ = OptionType::kDuration;
    } else if constexpr (std::is_enum_v<T>) {
      type_ = OptionType::kEnum;
      enumerators_ = EnumeratorNames(T{});
      max_ = enumerators_.size() - 1;
    } else {
      static_assert(std::is_same_v<T, std::string>, "see OptionType for the types of options");
      type_ = OptionType::kString;
    }
  }

  template <typename T>
  static OptionValue Load(const void* member) {
    return static_cast<Carrier<T>>(*static_cast<const T*>(member));
  }
  template <typename T>
  static void Store(void* member, const OptionValue& value) {
    if constexpr (kIsDuration<T>) {
      *static_cast<T*>(member) = std::chrono::ceil<T>(std::get<Carrier<T>>(value));
    } else {
      *static_cast<T*>(member) = static_cast<T>(std::get<Carrier<T>>(value));
    }
  }
  template <typename T>
  static OptionValue LoadOptional(const void* member) {
    const auto& optional = *static_cast<const std::optional<T>*>(member);
    return optional ? Load<T>(&*optional) : OptionValue();
  }
  template <typename T>
  static void StoreOptional(void* member, const OptionValue& value) {
    auto& optional = *static_cast<std::optional<T>*>(member);
    optional.reset();
    if (!std::holds_alternative<std::monostate>(value)) {
      Store<T>(&optional.emplace(), value);
    }
  }

  bool SetUnsigned(std::uint64_t number) const;
  bool SetReal(double number) const;
  bool StoreIf(bool fits, const OptionValue& value) const;

  void* member_;
  OptionValue (*get_)(const void* member);
  void (*set_)(void* member, const OptionValue& value);
  bool* was_set_ = nullptr;
  bool is_optional_ = false;
  OptionType type_ = OptionType::kBoolean;
  std::uint64_t max_ = 0;  // Of an integer or an enumeration.
  std::span<const std::string_view> enumerators_;
};

}  // namespace firn
