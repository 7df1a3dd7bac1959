// SPDX-License-Identifier: Apache-2.0
//
// An operator's file of revoked certificates. It is read at every use, so that a change takes
// effect at once, but parsed only when its bytes have changed. Thread-safe.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "net/tls/openssl.h"

namespace firn::net {

class RevocationList {
 public:
  // Takes any number of PEM lists, or one in DER. Null if any part of the file is unusable.
  static std::shared_ptr<const RevocationList> Read(const std::string& path);

  // The operator's file is trusted, so its signature and expiry are not checked.
  bool Revokes(X509& certificate) const;

 private:
  using Crl = std::unique_ptr<X509_CRL, openssl::FreeWith<X509_CRL_free>>;

  explicit RevocationList(std::string bytes);

  const std::string bytes_;
  std::vector<Crl> lists_;
};

}  // namespace firn::net
