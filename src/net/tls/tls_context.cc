// SPDX-License-Identifier: Apache-2.0
#include "net/tls/tls_context.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <cstring>
#include <string_view>

#include "base/check.h"
#include "base/list_items.h"
#include "env/posix_file_system.h"
#include "net/tls/certificate_verifier.h"
#include "net/tls/openssl.h"
#include "net/tls/pem_pair.h"

namespace firn::net {
namespace {

// The slot in which a context owns a copy of its setup, which its callbacks read.
int SetupSlot() {
  constexpr auto kFree = [](void*, void* setup, CRYPTO_EX_DATA*, int, long, void*) {
    const std::unique_ptr<TlsSetup> owned(static_cast<TlsSetup*>(setup));
  };
  static const int slot = SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, kFree);
  return slot;
}

int VerifyWithPolicy(X509_STORE_CTX* store, void* policy) {
  const auto* const connection = static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  const auto use =
      SSL_is_server(connection) == 1 ? CertificateUse::kClient : CertificateUse::kServer;
  return VerifyCertificate(*store, use, *static_cast<const TlsPolicy*>(policy)) ? 1 : 0;
}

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

// Returns the TLS 1.2 suites among `names`, in OpenSSL's syntax.
Result<std::string> CipherListOf(const std::string& names) {
  std::string list;
  for (std::string name : ListItems(names)) {
    name += name.ends_with("_POLY1305") ? "_SHA256" : "";  // Go's older spelling.
    const std::string known = OPENSSL_cipher_name(name.c_str());
    // Go still knows RC4 and 3DES, which OpenSSL is usually built without.
    const bool is_obsolete = name.ends_with("_RC4_128_SHA") || name.ends_with("_3DES_EDE_CBC_SHA");
    if (known == "(NONE)" && !is_obsolete) {
      return Error{ErrorCode::kInvalidArgument,
                   "unknown cipher suite " + name +
                       ": use IANA names, as `openssl ciphers -stdname` lists them"};
    }
    list += is_obsolete || known.starts_with("TLS_") ? "" : known + ":";
  }
  return list;
}

// Never lowers the minimum version.
Result<void> SelectVersionsAndCiphers(SSL_CTX& context, const TlsPolicy& policy) {
  FIRN_TRY_ASSIGN(const std::string ciphers, CipherListOf(policy.ciphers));
  if (!ciphers.empty() && SSL_CTX_set_cipher_list(&context, ciphers.c_str()) != 1) {
    return openssl::OpenSslFailed("select the cipher suites");
  }
  if (policy.version_min == TlsVersion::k13 || ciphers.empty() != policy.ciphers.empty()) {
    if (policy.version_max == TlsVersion::k12) {
      return Error{ErrorCode::kInvalidArgument,
                   "tls-max-version is TLS1.2, but the minimum version or the ciphers need TLS1.3"};
    }
    SSL_CTX_set_min_proto_version(&context, TLS1_3_VERSION);
  } else if (policy.version_max == TlsVersion::k12) {
    SSL_CTX_set_max_proto_version(&context, TLS1_2_VERSION);
  }
  return {};
}

// Sets up everything but the certificates.
Result<TlsContext> MakeBareContext(const TlsSetup& setup) {
  TlsContext context(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  auto copy = std::make_unique<TlsSetup>(setup);
  if (context == nullptr || SSL_CTX_set_ex_data(context.get(), SetupSlot(), copy.get()) != 1) {
    return openssl::OpenSslFailed("create a TLS context");
  }
  TlsSetup& owned = *copy.release();
  const int version_min = setup.role == TlsRole::kPeer ? TLS1_3_VERSION : TLS1_2_VERSION;
  SSL_CTX_set_min_proto_version(context.get(), version_min);
  FIRN_TRY(SelectVersionsAndCiphers(*context, setup.files.policy));
  FIRN_TRY(CheckRevocationList(setup.files.policy));
  PrepareAuthorities(*SSL_CTX_get_cert_store(context.get()));
  SSL_CTX_set_cert_verify_callback(context.get(), VerifyWithPolicy, &owned.files.policy);
  if (setup.client_certificates != ClientCertificates::kIgnored) {
    const bool is_required = setup.client_certificates == ClientCertificates::kRequired;
    SSL_CTX_set_verify(context.get(),
                       SSL_VERIFY_PEER | (is_required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0),
                       nullptr);
  }
  if (!setup.protocol.empty()) {
    SSL_CTX_set_alpn_select_cb(context.get(), ChooseProtocol, &owned.protocol);
  }
  // Disables session resumption, so that every connection's certificate is verified.
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context.get(), 0);
  SSL_CTX_set_mode(context.get(), SSL_MODE_ENABLE_PARTIAL_WRITE |
                                      SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                      SSL_MODE_RELEASE_BUFFERS);
  return context;
}

// Describes the first error in OpenSSL's queue, and clears the queue.
std::string TakeOpenSslReason() {
  const unsigned long code = ERR_get_error();
  ERR_clear_error();
  if (ERR_SYSTEM_ERROR(code)) {
    return std::strerror(ERR_GET_REASON(code));
  }
  const char* reason = ERR_reason_error_string(code);
  const char* library = ERR_lib_error_string(code);
  if (reason == nullptr) {
    return "no reason given";
  }
  return library == nullptr ? reason : std::string(reason) + " (" + library + ")";
}

// A client with several certificates chooses by these names. A list that would not fit into one
// handshake message of a common client is left out.
void NameAuthorities(SSL_CTX& context, const std::string& path) {
  constexpr int kNamesMax = 64;
  STACK_OF(X509_NAME)* const names = SSL_load_client_CA_file(path.c_str());
  ERR_clear_error();
  if (sk_X509_NAME_num(names) > kNamesMax) {
    sk_X509_NAME_pop_free(names, X509_NAME_free);
  } else {
    SSL_CTX_set_client_CA_list(&context, names);
  }
}

// Operators know the peer port's files by other names than the client port's.
Result<void> LoadFiles(SSL_CTX& context, const TlsSetup& setup) {
  const TlsFiles& files = setup.files;
  const auto unusable = [&](const std::string& peer_file, const std::string& server_text) {
    const std::string reason = TakeOpenSslReason();
    return setup.role == TlsRole::kPeer ? Error{ErrorCode::kIo, peer_file + ": " + reason}
                                        : Error{ErrorCode::kInvalidArgument, server_text};
  };
  const std::string mismatch =
      files.certificate + " and " + files.key + " are not a matching certificate and key";
  const bool needs_authority =
      setup.client_certificates != ClientCertificates::kIgnored && !files.policy.trusts_any_issuer;
  ERR_clear_error();
  if (SSL_CTX_use_certificate_chain_file(&context, files.certificate.c_str()) != 1) {
    return unusable("peer certificate " + files.certificate, mismatch);
  }
  // A key of another type would load, as the first half of a second pair.
  if (SSL_CTX_use_PrivateKey_file(&context, files.key.c_str(), SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_check_private_key(&context) != 1) {
    return unusable("peer key " + files.key, mismatch);
  }
  if (needs_authority &&
      SSL_CTX_load_verify_locations(&context, files.authority.c_str(), nullptr) != 1) {
    return unusable("peer CA " + files.authority, files.authority + " contains no certificate");
  }
  if (needs_authority && setup.role == TlsRole::kServer) {
    NameAuthorities(context, files.authority);
  }
  return {};
}

Result<std::string> ReadPem(const std::string& path) {
  FIRN_TRY_ASSIGN(std::string text, ReadWholeFile(*PosixFileSystem(), path));
  if (text.find("-----BEGIN ") == std::string::npos) {
    return Error{ErrorCode::kInvalidArgument, path + " is not a PEM file"};
  }
  return text;
}

}  // namespace

Result<TlsContext> MakeTlsContext(const TlsSetup& setup) {
  FIRN_TRY_ASSIGN(TlsContext context, MakeBareContext(setup));
  FIRN_TRY(LoadFiles(*context, setup));
  return context;
}

const TlsPolicy& TlsPolicyOf(const ssl_ctx_st& context) {
  return static_cast<const TlsSetup*>(SSL_CTX_get_ex_data(&context, SetupSlot()))->files.policy;
}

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
  FIRN_TRY(MakeBareContext({.files = tls}));
  return {};
}

Result<void> CheckPeerKeyUsage(const TlsFiles& tls) {
  if (!tls.is_on() || tls.policy.trusts_any_issuer) {
    return {};
  }
  FIRN_TRY_ASSIGN(const TlsContext context, MakeTlsContext({.role = TlsRole::kPeer, .files = tls}));
  for (const CertificateUse use : {CertificateUse::kServer, CertificateUse::kClient}) {
    if (!AllowsUse(*SSL_CTX_get0_certificate(context.get()), use)) {
      return Error{ErrorCode::kInvalidArgument,
                   "peer certificate " + tls.certificate + " lacks the extended key usage " +
                       (use == CertificateUse::kServer ? "serverAuth" : "clientAuth") +
                       ", so other members reject it: issue it with serverAuth and clientAuth"};
    }
  }
  return {};
}

}  // namespace firn::net
