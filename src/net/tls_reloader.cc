// SPDX-License-Identifier: Apache-2.0

#include "net/tls_reloader.h"

#include <openssl/err.h>

#include <memory>
#include <utility>

#include "base/check.h"
#include "env/posix_file_system.h"
#include "net/log.h"
#include "net/tls/pem_pair.h"
#include "net/tls/tls_context.h"

namespace firn::server {

namespace {

// `protocol` points to a std::string. Rejects clients that offer only others, per RFC 7301.
// NOLINTNEXTLINE(readability-function-size): as OpenSSL calls it.
int ChooseProtocol(SSL*, const unsigned char** chosen, unsigned char* size,
                   const unsigned char* offered, unsigned int offered_size, void* protocol) {
  const auto& name = *static_cast<const std::string*>(protocol);
  for (unsigned int i = 0; i < offered_size; i += 1U + offered[i]) {
    const std::string_view each(reinterpret_cast<const char*>(offered) + i + 1, offered[i]);
    if (each == name) {
      *chosen = offered + i + 1;
      *size = offered[i];
      return SSL_TLSEXT_ERR_OK;
    }
  }
  return SSL_TLSEXT_ERR_ALERT_FATAL;
}

Result<std::string> ReadPem(const std::string& path) {
  FIRN_TRY_ASSIGN(std::string text, ReadWholeFile(*PosixFileSystem(), path));
  if (text.find("-----BEGIN ") == std::string::npos) {
    return Error{ErrorCode::kInvalidArgument, path + " is not a PEM file"};
  }
  return text;
}

}  // namespace

Result<void> CheckTlsFiles(const TlsFiles& tls) {
  if (!tls.is_on()) {
    return {};
  }
  PemPair pair;
  FIRN_TRY_ASSIGN(pair.key, ReadPem(tls.key));
  FIRN_TRY_ASSIGN(pair.certificate, ReadPem(tls.certificate));
  if (!KeyMatchesCertificate(pair)) {
    return Error{ErrorCode::kInvalidArgument, tls.certificate + " and " + tls.key +
                                                  " are not a matching PEM certificate and key"};
  }
  if (!tls.authority.empty()) {
    FIRN_TRY(ReadPem(tls.authority));
  }
  const TlsContext trial(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  return ApplyTlsPolicy(*trial, tls.policy);
}

Result<std::unique_ptr<ServerTls>> ServerTls::Load(Setup setup) {
  std::unique_ptr<ServerTls> tls(new ServerTls(std::move(setup)));
  if (tls->setup_.files.is_on()) {
    tls->read_ = tls->ReadFiles();
    FIRN_TRY_ASSIGN(tls->context_, tls->MakeContext());
  }
  return tls;
}

// The files are small and cached, so this costs about 1% of a handshake.
std::string ServerTls::ReadFiles() const {
  std::string all;
  for (const std::string* path :
       {&setup_.files.certificate, &setup_.files.key, &setup_.files.authority}) {
    const Result<std::string> text =
        path->empty() ? Result<std::string>("") : ReadWholeFile(*PosixFileSystem(), *path);
    all += (text ? *text : text.error().Describe()) + '\0';
  }
  return all;
}

// If a file changes between ReadFiles and MakeContext, the next connection reloads it.
TlsContext ServerTls::Get() {
  if (!setup_.files.is_on()) {
    return nullptr;
  }
  if (std::string now = ReadFiles(); now != read_) {
    read_ = std::move(now);
    if (Result<TlsContext> made = MakeContext()) {
      context_ = *std::move(made);
    } else {
      Log(LogLevel::kWarning, "certificate reload failed, keeping the previous one",
          {{"what", made.error().context}});
    }
  }
  return context_;
}

Result<TlsContext> ServerTls::MakeContext() const {
  const TlsFiles& files = setup_.files;
  TlsContext context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  FIRN_TRY(ApplyTlsPolicy(*context, files.policy));
  // Disables session resumption, so that every connection's certificate is verified.
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context.get(), 0);
  SSL_CTX_set_mode(context.get(), SSL_MODE_ENABLE_PARTIAL_WRITE |
                                      SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                      SSL_MODE_RELEASE_BUFFERS);
  if (!setup_.protocol.empty()) {
    SSL_CTX_set_alpn_select_cb(context.get(), ChooseProtocol,
                               const_cast<std::string*>(&setup_.protocol));
  }
  ERR_clear_error();
  if (SSL_CTX_use_certificate_chain_file(context.get(), files.certificate.c_str()) != 1 ||
      SSL_CTX_use_PrivateKey_file(context.get(), files.key.c_str(), SSL_FILETYPE_PEM) != 1) {
    return Error{ErrorCode::kInvalidArgument, files.certificate + " and " + files.key +
                                                  " are not a matching certificate and key"};
  }
  if (setup_.client_certificates != ClientCertificates::kIgnored) {
    if (SSL_CTX_load_verify_locations(context.get(), files.authority.c_str(), nullptr) != 1) {
      return Error{ErrorCode::kInvalidArgument, files.authority + " contains no certificate"};
    }
    const bool is_required = setup_.client_certificates == ClientCertificates::kRequired;
    SSL_CTX_set_verify(context.get(),
                       SSL_VERIFY_PEER | (is_required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0),
                       nullptr);
  }
  return context;
}

}  // namespace firn::server
