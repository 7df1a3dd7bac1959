// SPDX-License-Identifier: Apache-2.0
#include "net/tls/tls_context.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/list_items.h"
#include "env/text_file.h"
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

const TlsFiles& FilesOf(const SSL_CTX& context) {
  return static_cast<const TlsSetup*>(SSL_CTX_get_ex_data(&context, SetupSlot()))->files;
}

// `own` points to a TlsSetup.
int VerifyWithPolicy(X509_STORE_CTX* store, void* own) {
  const auto& setup = *static_cast<const TlsSetup*>(own);
  const auto* const connection = static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  const auto of_dialler =
      setup.role == TlsRole::kPeer ? CertificateUse::kMember : CertificateUse::kClient;
  const auto use = SSL_is_server(connection) == 1 ? of_dialler : CertificateUse::kServer;
  return VerifyCertificate(*store, use, setup.files.policy) ? 1 : 0;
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
  PrepareAuthorities(*SSL_CTX_get_cert_store(context.get()));
  SSL_CTX_set_cert_verify_callback(context.get(), VerifyWithPolicy, &owned);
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
  const char* reason = ERR_reason_error_string(code);
  const char* library = ERR_lib_error_string(code);
  if (reason == nullptr) {
    return "no reason given";
  }
  return library == nullptr ? reason : std::string(reason) + " (" + library + ")";
}

// The first certificate is the port's own, and the others are its issuers.
bool UseChain(SSL_CTX& context, const std::string& pem) {
  const openssl::Bio text = openssl::ReaderOf(pem);
  const openssl::Certificate own(PEM_read_bio_X509_AUX(text.get(), nullptr, nullptr, nullptr));
  if (own == nullptr || SSL_CTX_use_certificate(&context, own.get()) != 1) {
    return false;
  }
  while (
      const openssl::Certificate issuer{PEM_read_bio_X509(text.get(), nullptr, nullptr, nullptr)}) {
    if (SSL_CTX_add1_chain_cert(&context, issuer.get()) != 1) {
      return false;
    }
  }
  return openssl::TakeEndOfPem();
}

// A key of another type would load, as the first half of a second pair.
bool UseKey(SSL_CTX& context, const std::string& pem) {
  const openssl::Key key(
      PEM_read_bio_PrivateKey(openssl::ReaderOf(pem).get(), nullptr, nullptr, nullptr));
  return key != nullptr && SSL_CTX_use_PrivateKey(&context, key.get()) == 1 &&
         SSL_CTX_check_private_key(&context) == 1;
}

// A client with several certificates chooses by these names. A list that would not fit into one
// handshake message of a common client is left out.
bool NameAuthorities(SSL_CTX& context, const std::vector<openssl::Certificate>& authorities) {
  constexpr std::size_t kNamesMax = 64;
  std::vector<X509*> distinct;
  for (const openssl::Certificate& each : authorities) {
    const auto is_namesake = [&each](const X509* other) {
      return X509_subject_name_cmp(each.get(), other) == 0;
    };
    if (std::ranges::none_of(distinct, is_namesake)) {
      distinct.push_back(each.get());
    }
    if (distinct.size() > kNamesMax) {
      return true;
    }
  }
  return std::ranges::all_of(
      distinct, [&context](X509* each) { return SSL_CTX_add_client_CA(&context, each) == 1; });
}

bool TrustAuthorities(SSL_CTX& context, const std::string& pem, TlsRole role) {
  const openssl::Bio text = openssl::ReaderOf(pem);
  std::vector<openssl::Certificate> authorities;
  while (X509* const next = PEM_read_bio_X509_AUX(text.get(), nullptr, nullptr, nullptr)) {
    authorities.emplace_back(next);
    if (X509_STORE_add_cert(SSL_CTX_get_cert_store(&context), next) != 1) {
      return false;
    }
  }
  return !authorities.empty() && openssl::TakeEndOfPem() &&
         (role == TlsRole::kPeer || NameAuthorities(context, authorities));
}

// Operators know the peer port's files by other names than the client port's.
Result<void> UseContents(SSL_CTX& context, const TlsSetup& setup, const TlsContents& contents) {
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
  if (!UseChain(context, contents.certificate)) {
    return unusable("peer certificate " + files.certificate, mismatch);
  }
  if (!UseKey(context, contents.key)) {
    return unusable("peer key " + files.key, mismatch);
  }
  if (needs_authority && !TrustAuthorities(context, contents.authority, setup.role)) {
    return unusable("peer CA " + files.authority, files.authority + " contains no certificate");
  }
  return {};
}

Result<std::string> ReadPem(const std::string& path) {
  FIRN_TRY_ASSIGN(std::string text, ReadTextFile(path));
  if (!text.contains("-----BEGIN ")) {
    return Error{ErrorCode::kInvalidArgument, path + " is not a PEM file"};
  }
  return text;
}

}  // namespace

Result<TlsContext> MakeTlsContext(const TlsSetup& setup, const TlsContents& contents) {
  FIRN_TRY_ASSIGN(TlsContext context, MakeBareContext(setup));
  FIRN_TRY(UseContents(*context, setup, contents));
  return context;
}

const TlsPolicy& TlsPolicyOf(const ssl_ctx_st& context) { return FilesOf(context).policy; }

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
  return CheckRevocationList(tls.policy);
}

Result<void> CheckPeerKeyUsage(const SSL_CTX& context) {
  const TlsFiles& tls = FilesOf(context);
  if (tls.policy.trusts_any_issuer) {
    return {};
  }
  for (const CertificateUse use : {CertificateUse::kServer, CertificateUse::kClient}) {
    if (!AllowsUse(*SSL_CTX_get0_certificate(&context), use)) {
      return Error{ErrorCode::kInvalidArgument,
                   "peer certificate " + tls.certificate + " lacks the extended key usage " +
                       (use == CertificateUse::kServer ? "serverAuth" : "clientAuth") +
                       ", so other members reject it: issue it with serverAuth and clientAuth"};
    }
  }
  return {};
}

}  // namespace firn::net
