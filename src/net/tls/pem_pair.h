// SPDX-License-Identifier: Apache-2.0
//
// A certificate with its private key, in PEM.
#pragma once

#include <string>

#include "firn/result.h"

namespace firn::net {

struct PemPair {
  std::string certificate;
  std::string key;
};

// Whether the key matches the certificate, or the first one in a chain.
bool KeyMatchesCertificate(const PemPair& pair);

}  // namespace firn::net
