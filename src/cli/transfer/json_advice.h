// SPDX-License-Identifier: Apache-2.0
//
// Recognizes a JSON object that holds a whole table, so that an error can name the flag for it.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace firn::transfer {

inline constexpr std::size_t kSurveyedJsonBytes = std::size_t{1} << 20;
inline constexpr const char* kMembersAdvice =
    "if each field is a key with its value, add --members";

// Such as "if the rows are in an array, add --array features". Empty for an object like any other.
// `object` may be incomplete or invalid, and only kSurveyedJsonBytes of it are read.
std::string AdviceForWholeTable(std::string_view object);

}  // namespace firn::transfer
