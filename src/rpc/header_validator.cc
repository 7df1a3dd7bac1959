// SPDX-License-Identifier: Apache-2.0
#include "rpc/header_validator.h"

#include <nghttp2/nghttp2.h>

#include <charconv>
#include <cstring>
#include <utility>

namespace firn::rpc {

namespace {

constexpr unsigned kMethodBit = 1;
constexpr unsigned kSchemeBit = 2;
constexpr unsigned kPathBit = 4;
constexpr unsigned kAuthorityBit = 8;

const std::uint8_t* OctetsOf(std::string_view text) {
  return reinterpret_cast<const std::uint8_t*>(text.data());
}

// Skips eight printable bytes at a time, because a token has hundreds. nghttp2 checks the rest.
bool IsValidValue(std::string_view value) {
  constexpr std::uint64_t kOnes = 0x0101'0101'0101'0101;
  for (std::uint64_t word = 0; value.size() >= sizeof word; value.remove_prefix(sizeof word)) {
    std::memcpy(&word, value.data(), sizeof word);
    if ((((word - ' ' * kOnes) | (word + kOnes)) & 0x80 * kOnes) != 0) {
      break;
    }
  }
  return value.empty() || nghttp2_check_header_value(OctetsOf(value), value.size()) != 0;
}

}  // namespace

void HeaderValidator::Add(HeaderName known, std::string_view name, std::string_view value) {
  const bool is_valid =
      IsValidValue(value) && (name.starts_with(':') ? AddPseudoHeader(known, value)
                                                    : AddRegularHeader(known, name, value));
  is_malformed_ = is_malformed_ || !is_valid;
}

bool HeaderValidator::IsValidRequest() const {
  return !is_malformed_ &&
         (pseudo_headers_ & ~kAuthorityBit) == (kMethodBit | kSchemeBit | kPathBit);
}

bool HeaderValidator::AddPseudoHeader(HeaderName known, std::string_view value) {
  const unsigned bit = known == HeaderName::kMethod      ? kMethodBit
                       : known == HeaderName::kScheme    ? kSchemeBit
                       : known == HeaderName::kPath      ? kPathBit
                       : known == HeaderName::kAuthority ? kAuthorityBit
                                                         : 0;
  const bool is_new = (bit & ~std::exchange(pseudo_headers_, pseudo_headers_ | bit)) != 0;
  return is_new && !has_regular_header_ && (!value.empty() || bit == kAuthorityBit);
}

bool HeaderValidator::AddRegularHeader(HeaderName known, std::string_view name,
                                       std::string_view value) {
  has_regular_header_ = true;
  if (known == HeaderName::kTe) {
    return value == "trailers";
  }
  if (known == HeaderName::kContentLength) {
    std::uint64_t length = 0;
    const auto [end, error] = std::from_chars(value.begin(), value.end(), length);
    return error == std::errc() && end == value.end() && !std::exchange(content_length_, length);
  }
  return known == HeaderName::kOther ? nghttp2_check_header_name(OctetsOf(name), name.size()) != 0
                                     : known != HeaderName::kConnectionSpecific;
}

}  // namespace firn::rpc
