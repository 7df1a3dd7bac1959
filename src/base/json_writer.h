// SPDX-License-Identifier: Apache-2.0
//
// Writes JSON in the protocol's format: ", " and ": " as separators, and non-ASCII characters as
// \uXXXX, with surrogate pairs above U+FFFF. Members appear in call order. Invalid UTF-8, which
// other programs may have stored, becomes U+FFFD.
//
// Use the calls that take a name inside objects, and the others inside arrays. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace firn {

class JsonWriter {
 public:
  // Appends to `out`, which must outlive the writer.
  explicit JsonWriter(std::string& out) : out_(out) {}

  void BeginObject() { Open('{'); }
  void BeginObject(std::string_view name) { OpenMember(name, '{'); }
  void EndObject() { out_ += '}'; }
  void BeginArray(std::string_view name) { OpenMember(name, '['); }
  void EndArray() { out_ += ']'; }

  void Text(std::string_view name, std::string_view value);
  void Integer(std::string_view name, std::uint64_t value);
  void SignedInteger(std::string_view name, std::int64_t value);
  // Writes the shortest form that round-trips, always with a decimal point or an exponent.
  void Real(std::string_view name, double value);
  void Boolean(std::string_view name, bool value);
  void Null(std::string_view name);

  // The total size of `out`.
  std::size_t bytes() const { return out_.size(); }

 private:
  void Separate();
  void Open(char bracket);
  void OpenMember(std::string_view name, char bracket);
  void Name(std::string_view name);
  void Quoted(std::string_view text);

  std::string& out_;
};

}  // namespace firn
