// SPDX-License-Identifier: Apache-2.0
#include "client/http2/tls_session.h"

#include <openssl/err.h>

#include "base/check.h"
#include "base/text/ascii.h"
#include "client/http2/host_check.h"
#include "client/http2/tls_config.h"

namespace firn::client::http2 {

// A certificate cannot name the zone of an IPv6 address.
TlsSession::TlsSession(SSL_CTX& context, const std::string& host)
    : host_(host.substr(0, host.find('%'))), ssl_(SSL_new(&context), SSL_free) {
  BIO* input = BIO_new(BIO_s_mem());
  BIO* output = BIO_new(BIO_s_mem());
  FIRN_CHECK(ssl_ != nullptr && input != nullptr && output != nullptr);
  SSL_set_bio(ssl_.get(), input, output);
  SSL_set_connect_state(ssl_.get());
  SSL_set_app_data(ssl_.get(), this);
  SSL_set_verify(ssl_.get(), SSL_VERIFY_PEER, Verify);
  if (!IsIpAddress(host_)) {
    std::string name(text::TrimRight(host_, "."));
    SSL_set_tlsext_host_name(ssl_.get(), name.data());
  }
}

int TlsSession::Verify(int is_valid, X509_STORE_CTX* chain) {
  if (is_valid == 0 || X509_STORE_CTX_get_error_depth(chain) != 0) {
    return is_valid;
  }
  const auto* ssl =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
  const auto* self = static_cast<TlsSession*>(SSL_get_app_data(ssl));
  if (CertificateNamesHost(*X509_STORE_CTX_get0_cert(chain), self->host_)) {
    return 1;
  }
  X509_STORE_CTX_set_error(chain, X509_V_ERR_HOSTNAME_MISMATCH);
  return 0;
}

Result<void> TlsSession::Check(int returned) {
  const int error = SSL_get_error(ssl_.get(), returned);
  if (error == SSL_ERROR_NONE || error == SSL_ERROR_WANT_READ) {
    if (!is_established_ && SSL_is_init_finished(ssl_.get()) == 1) {
      // An anonymous cipher suite would skip Verify.
      if (SSL_get_peer_cert_chain(ssl_.get()) == nullptr) {
        return Error{ErrorCode::kIo, "TLS handshake failed: the node sent no certificate"};
      }
      is_established_ = true;
    }
    return {};
  }
  if (error == SSL_ERROR_ZERO_RETURN) {
    return Error{ErrorCode::kIo, "Socket closed"};
  }
  std::string why = TakeOpenSslError();
  if (const long verdict = SSL_get_verify_result(ssl_.get());
      verdict == X509_V_ERR_HOSTNAME_MISMATCH) {
    why = "Peer name " + host_ + " is not in peer certificate";
  } else if (verdict != X509_V_OK) {
    why += std::string(": ") + X509_verify_cert_error_string(verdict);
  }
  // In TLS 1.3, a server rejects a certificate after the client's handshake has ended.
  return Error{ErrorCode::kIo, (has_plaintext_ ? "TLS failed: " : "TLS handshake failed: ") + why};
}

Result<void> TlsSession::Receive(std::string_view bytes) {
  // OpenSSL's own reason depends on its version.
  if (!has_input_ && bytes.front() != SSL3_RT_HANDSHAKE && bytes.front() != SSL3_RT_ALERT) {
    return Error{ErrorCode::kIo, "TLS handshake failed: wrong version number"};
  }
  has_input_ = true;
  FIRN_CHECK(BIO_write(SSL_get_rbio(ssl_.get()), bytes.data(), static_cast<int>(bytes.size())) > 0);
  return {};
}

Result<std::string_view> TlsSession::Decrypt(std::span<char> buffer) {
  if (BIO_ctrl_pending(SSL_get_rbio(ssl_.get())) == 0 && SSL_has_pending(ssl_.get()) == 0) {
    return std::string_view();
  }
  ERR_clear_error();  // The application may have left errors on this thread.
  const int size = SSL_read(ssl_.get(), buffer.data(), static_cast<int>(buffer.size()));
  FIRN_TRY(Check(size));
  has_plaintext_ = has_plaintext_ || size > 0;
  return std::string_view(buffer.data(), size > 0 ? static_cast<std::size_t>(size) : 0);
}

Result<void> TlsSession::Encrypt(std::string& bytes) {
  if (!is_established_) {
    ERR_clear_error();
    FIRN_TRY(Check(SSL_do_handshake(ssl_.get())));
  } else if (!bytes.empty() &&
             SSL_write(ssl_.get(), bytes.data(), static_cast<int>(bytes.size())) <= 0) {
    return Error{ErrorCode::kIo, "TLS failed: " + TakeOpenSslError()};
  }
  TakeOutput(bytes);
  return {};
}

void TlsSession::TakeOutput(std::string& bytes) {
  BIO* output = SSL_get_wbio(ssl_.get());
  bytes.resize(BIO_ctrl_pending(output));
  if (!bytes.empty()) {
    BIO_read(output, bytes.data(), static_cast<int>(bytes.size()));
  }
}

}  // namespace firn::client::http2
