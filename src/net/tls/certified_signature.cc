// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certified_signature.h"

#include <openssl/err.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <cstddef>
#include <memory>
#include <utility>

#include "base/check.h"
#include "net/tls/certificate_verifier.h"
#include "net/tls/openssl.h"

namespace firn::net {

namespace {

using openssl::Certificate;
using openssl::FreeWith;
using openssl::FromPem;
using openssl::ReadCertificates;
using openssl::Signer;

constexpr std::size_t kChainMax = 8;

using Store = std::unique_ptr<X509_STORE, FreeWith<X509_STORE_free>>;
using StoreContext = std::unique_ptr<X509_STORE_CTX, FreeWith<X509_STORE_CTX_free>>;

struct FreeStack {
  void operator()(STACK_OF(X509) * certificates) const { sk_X509_free(certificates); }
};

Error InvalidInput(const std::string& why) {
  ERR_clear_error();
  return {ErrorCode::kInvalidArgument, why};
}

Error CannotVerify(const std::string& why) {
  ERR_clear_error();
  return {ErrorCode::kUnavailable, "cannot verify a certificate: " + why};
}

Result<std::string> ToDer(const X509& certificate) {
  unsigned char* bytes = nullptr;
  const int length = i2d_X509(&certificate, &bytes);
  if (length <= 0) {
    return InvalidInput("a certificate cannot be written as DER");
  }
  std::string der(reinterpret_cast<const char*>(bytes), static_cast<std::size_t>(length));
  OPENSSL_free(bytes);
  return der;
}

Result<std::vector<Certificate>> FromDer(const std::vector<std::string>& chain) {
  std::vector<Certificate> certificates;
  for (const std::string& der : chain) {
    const unsigned char* at = openssl::Bytes(der);
    Certificate certificate(d2i_X509(nullptr, &at, static_cast<long>(der.size())));
    if (certificate == nullptr) {
      return InvalidInput("malformed certificate");
    }
    certificates.push_back(std::move(certificate));
  }
  if (certificates.empty() || certificates.size() > kChainMax) {
    return InvalidInput("the certificate chain is empty or too long");
  }
  return certificates;
}

Result<void> CheckChain(const std::string& authorities, const std::vector<Certificate>& chain,
                        TlsPolicy policy) {
  policy.trusts_any_issuer = false;
  const Store trusted(X509_STORE_new());
  const StoreContext context(X509_STORE_CTX_new());
  const std::unique_ptr<STACK_OF(X509), FreeStack> others(sk_X509_new_null());
  if (trusted == nullptr || context == nullptr || others == nullptr) {
    return CannotVerify("out of memory");
  }
  const std::vector<Certificate> issuers = ReadCertificates(authorities);
  if (issuers.empty()) {
    return CannotVerify("the authority's file is empty or malformed");
  }
  PrepareAuthorities(*trusted);
  for (const Certificate& authority : issuers) {
    X509_STORE_add_cert(trusted.get(), authority.get());
  }
  for (const Certificate& each : chain) {
    sk_X509_push(others.get(), each.get());
  }
  if (X509_STORE_CTX_init(context.get(), trusted.get(), chain.front().get(), others.get()) != 1 ||
      !VerifyCertificate(*context, CertificateUse::kMember, policy)) {
    const int why = X509_STORE_CTX_get_error(context.get());
    if (why == X509_V_ERR_UNABLE_TO_GET_CRL) {
      return CannotVerify("the revocation list is unreadable");
    }
    return InvalidInput(std::string("certificate verification failed: ") +
                        X509_verify_cert_error_string(why));
  }
  return {};
}

}  // namespace

Result<CertifiedSignature> SignWithCertificate(const PemPair& signer, std::string_view message) {
  const Result<Signer> parsed = FromPem(signer);
  if (!parsed) {
    return InvalidInput("the private key does not match the certificate");
  }
  CertifiedSignature made;
  FIRN_TRY_ASSIGN(made.signature, openssl::Sign(*parsed->key, message));
  for (const Certificate& each : ReadCertificates(signer.certificate)) {
    FIRN_TRY_ASSIGN(std::string der, ToDer(*each));
    made.chain.push_back(std::move(der));
  }
  if (made.chain.empty()) {
    return InvalidInput("the certificate's file is malformed");
  }
  return made;
}

Result<std::shared_ptr<const x509_st>> CheckSignature(const std::string& authorities,
                                                      const CertifiedSignature& signed_message,
                                                      std::string_view message,
                                                      const TlsPolicy& policy) {
  FIRN_TRY_ASSIGN(std::vector<Certificate> chain, FromDer(signed_message.chain));
  FIRN_TRY(CheckChain(authorities, chain, policy));
  EVP_PKEY* const key = X509_get0_pubkey(chain.front().get());
  if (key == nullptr || !openssl::Verify(*key, message, signed_message.signature)) {
    return InvalidInput("the signature does not match the certificate and request");
  }
  return std::shared_ptr<const x509_st>(chain.front().release(), X509_free);
}

}  // namespace firn::net
