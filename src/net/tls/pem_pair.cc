// SPDX-License-Identifier: Apache-2.0
#include "net/tls/pem_pair.h"

#include "net/tls/openssl.h"

namespace firn::net {

bool KeyMatchesCertificate(const PemPair& pair) { return openssl::FromPem(pair).has_value(); }

}  // namespace firn::net
