// SPDX-License-Identifier: Apache-2.0
//
// How a server speaks TLS: with the certificate that its files hold now, so that one can be renewed
// while connections go on.
#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <string>

#include "firn/result.h"
#include "rpc/tls/tls_files.h"

namespace firn::server {

using TlsContext = std::shared_ptr<SSL_CTX>;

// Checks that a server could start with the files. The error names the one that is unusable.
Result<void> CheckTlsFiles(const TlsFiles& tls);

class ServerTls {
 public:
  struct Setup {
    TlsFiles files{};  // Off: all contexts are null.
    ClientCertificates client_certificates = ClientCertificates::kIgnored;
    std::string protocol{};  // The only one that clients may choose by ALPN, such as "http/1.1".
  };
  // kInvalidArgument names a file that cannot be used.
  static Result<std::unique_ptr<ServerTls>> Load(Setup setup);

  // For the next connection. While the files cannot be used, as when only one of them was replaced
  // yet, it is made of what they held before. Reads them; of one thread.
  TlsContext Get();

 private:
  explicit ServerTls(Setup setup) : setup_(std::move(setup)) {}
  std::string ReadFiles() const;
  Result<TlsContext> MakeContext() const;

  const Setup setup_;
  std::string read_;  // What the files held when they were last looked at.
  TlsContext context_;
};

}  // namespace firn::server
