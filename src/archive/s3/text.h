// SPDX-License-Identifier: Apache-2.0
//
// The small text formats of S3's protocol and settings.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace firn::s3 {

using StringMap = std::map<std::string, std::string, std::less<>>;

std::string ValueOf(const StringMap& map, std::string_view name);  // Empty if it is missing.
std::string FirstNonEmpty(std::initializer_list<std::string> values);
// Whether `text` is not empty, and has only ASCII letters, digits and characters of `others`.
bool IsWord(std::string_view text, std::string_view others);
std::optional<std::uint64_t> ParseNumber(std::string_view text);

// Sorts and encodes the parameters, and puts "=" after each name, because libcurl 7.88 signs the
// query as it is given.
std::string CanonicalQuery(const StringMap& parameters);

// Prepares what a server or library said for an error message: one short line without `secrets`.
std::string Redacted(std::string text, std::initializer_list<std::string_view> secrets);

}  // namespace firn::s3
