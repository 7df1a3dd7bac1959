// SPDX-License-Identifier: Apache-2.0
//
// Reloads the certificate when its files change, so renewing it does not drop connections.
#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <string>
#include <utility>

#include "firn/result.h"
#include "net/tls/tls_settings.h"

namespace firn::server {

using TlsContext = std::shared_ptr<SSL_CTX>;

// Checks that a server could start with the files. The error names the one that is unusable.
Result<void> CheckTlsFiles(const TlsFiles& tls);

class ServerTls {
 public:
  struct Setup {
    TlsFiles files{};  // If TLS is off, Get returns null.
    ClientCertificates client_certificates = ClientCertificates::kIgnored;
    std::string protocol{};  // The only ALPN protocol accepted, such as "http/1.1".
  };
  // Fails with kInvalidArgument, naming the unusable file.
  static Result<std::unique_ptr<ServerTls>> Load(Setup setup);

  // Rereads the files and returns the context for the next connection. Keeps the previous context
  // while they are unusable, for example halfway through a renewal. Not thread-safe.
  TlsContext Get();

 private:
  explicit ServerTls(Setup setup) : setup_(std::move(setup)) {}
  std::string ReadFiles() const;
  Result<TlsContext> MakeContext() const;

  const Setup setup_;
  std::string read_;  // The files' contents at the last check.
  TlsContext context_;
};

}  // namespace firn::server
