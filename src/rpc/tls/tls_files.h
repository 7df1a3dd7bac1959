// SPDX-License-Identifier: Apache-2.0
//
// Where the certificates of one side of a connection are, and what is asked of the other side.
#pragma once

#include <cstdint>
#include <string>

namespace firn::server {

enum class ClientCertificates : std::uint8_t {
  kIgnored,
  kOptional,  // Checked if there is one.
  kRequired,
};

// Files in PEM.
struct TlsFiles {
  std::string certificate{};  // Empty: no TLS.
  std::string key{};
  std::string authority{};  // Who signs the other side's certificate.

  bool is_on() const { return !certificate.empty(); }
};

}  // namespace firn::server
