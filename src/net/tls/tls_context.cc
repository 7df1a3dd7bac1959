// SPDX-License-Identifier: Apache-2.0
#include "net/tls/tls_context.h"

#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>

#include <memory>

#include "base/check.h"
#include "base/list_items.h"
#include "net/tls/certificate_verifier.h"
#include "net/tls/openssl.h"

namespace firn::server {

namespace {

using openssl::OpenSslFailed;

int VerifyWithPolicy(X509_STORE_CTX* store, void* policy) {
  return VerifyCertificate(*store, *static_cast<const TlsPolicy*>(policy)) ? 1 : 0;
}

// The slot in which a context owns its policy.
int PolicySlot() {
  constexpr auto kFree = [](void*, void* policy, CRYPTO_EX_DATA*, int, long, void*) {
    const std::unique_ptr<TlsPolicy> owned(static_cast<TlsPolicy*>(policy));
  };
  static const int slot = SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, kFree);
  return slot;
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

}  // namespace

Result<void> ApplyTlsPolicy(ssl_ctx_st& context, const TlsPolicy& policy) {
  FIRN_TRY_ASSIGN(const std::string ciphers, CipherListOf(policy.ciphers));
  if (!ciphers.empty() && SSL_CTX_set_cipher_list(&context, ciphers.c_str()) != 1) {
    return OpenSslFailed("select the cipher suites");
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
  FIRN_TRY(CheckRevocationList(policy));
  auto copy = std::make_unique<TlsPolicy>(policy);
  if (SSL_CTX_set_ex_data(&context, PolicySlot(), copy.get()) != 1) {
    return OpenSslFailed("store the TLS policy");
  }
  SSL_CTX_set_cert_verify_callback(&context, VerifyWithPolicy, copy.release());
  return {};
}

const TlsPolicy* TlsPolicyOf(const ssl_ctx_st& context) {
  return static_cast<const TlsPolicy*>(SSL_CTX_get_ex_data(&context, PolicySlot()));
}

}  // namespace firn::server
