// SPDX-License-Identifier: Apache-2.0
#include "rpc/header_validator.h"

#include <nghttp2/nghttp2.h>

#include <charconv>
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

}  // namespace

void HeaderValidator::Add(std::string_view name, std::string_view value) {
  const bool is_valid =
      nghttp2_check_header_value(OctetsOf(value), value.size()) != 0 &&
      (name.starts_with(':') ? AddPseudoHeader(name, value) : AddRegularHeader(name, value));
  is_malformed_ = is_malformed_ || !is_valid;
}

bool HeaderValidator::IsValidRequest() const {
  return !is_malformed_ &&
         (pseudo_headers_ & ~kAuthorityBit) == (kMethodBit | kSchemeBit | kPathBit);
}

bool HeaderValidator::AddPseudoHeader(std::string_view name, std::string_view value) {
  const unsigned bit = name == ":method"      ? kMethodBit
                       : name == ":scheme"    ? kSchemeBit
                       : name == ":path"      ? kPathBit
                       : name == ":authority" ? kAuthorityBit
                                              : 0;
  const bool is_new = (bit & ~std::exchange(pseudo_headers_, pseudo_headers_ | bit)) != 0;
  return is_new && !has_regular_header_ && (!value.empty() || bit == kAuthorityBit);
}

bool HeaderValidator::AddRegularHeader(std::string_view name, std::string_view value) {
  has_regular_header_ = true;
  if (name == "te") {
    return value == "trailers";
  }
  if (name == "content-length") {
    std::uint64_t length = 0;
    const auto [end, error] = std::from_chars(value.begin(), value.end(), length);
    return error == std::errc() && end == value.end() && !std::exchange(content_length_, length);
  }
  return nghttp2_check_header_name(OctetsOf(name), name.size()) != 0 && name != "connection" &&
         name != "keep-alive" && name != "proxy-connection" && name != "transfer-encoding" &&
         name != "upgrade";
}

}  // namespace firn::rpc
