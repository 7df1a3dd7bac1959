// SPDX-License-Identifier: Apache-2.0
//
// The client side of TLS on one connection, as bytes in and bytes out. OpenSSL never sees the
// socket, so it cannot raise SIGPIPE or read a record in two system calls. Not thread-safe.
#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::client::http2 {

class TlsSession {
 public:
  TlsSession(SSL_CTX& context, const std::string& host);
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  // Copies bytes from the socket.
  Result<void> Receive(std::string_view bytes);
  // Returns the next plaintext, in `buffer`, or "" if it needs more bytes.
  Result<std::string_view> Decrypt(std::span<char> buffer);
  // Replaces plaintext with all pending output. The plaintext must be empty until is_established().
  Result<void> Encrypt(std::string& bytes);
  // Returns the pending output, such as the alert after an error.
  void TakeOutput(std::string& bytes);

  bool is_established() const { return is_established_; }

 private:
  static int Verify(int is_valid, X509_STORE_CTX* chain);
  Result<void> Check(int returned);

  const std::string host_;
  const std::unique_ptr<SSL, decltype(&SSL_free)> ssl_;
  bool is_established_ = false;
  bool has_input_ = false;
  bool has_plaintext_ = false;
};

}  // namespace firn::client::http2
