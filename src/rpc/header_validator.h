// SPDX-License-Identifier: Apache-2.0
//
// Checks one header block of a request against RFC 9113, section 8. nghttp2 can do this itself, but
// it also rejects the URLs that etcd's clients send as :authority.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "rpc/header_name.h"

namespace firn::rpc {

class HeaderValidator {
 public:
  void Add(HeaderName known, std::string_view name, std::string_view value);

  bool IsValidRequest() const;
  bool IsValidTrailer() const { return !is_malformed_ && pseudo_headers_ == 0; }
  std::optional<std::uint64_t> content_length() const { return content_length_; }

 private:
  bool AddPseudoHeader(HeaderName known, std::string_view value);
  bool AddRegularHeader(HeaderName known, std::string_view name, std::string_view value);

  unsigned pseudo_headers_ = 0;  // One bit for each that was seen.
  bool has_regular_header_ = false;
  bool is_malformed_ = false;
  std::optional<std::uint64_t> content_length_;
};

}  // namespace firn::rpc
