// SPDX-License-Identifier: Apache-2.0
#include "rpc/tls/certified_signature.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <algorithm>

#include "base/check.h"
#include "rpc/tls/openssl_types.h"

namespace firn {
namespace {

constexpr std::size_t kChainMax = 8;

using openssl::Bio;
using openssl::Certificate;
using openssl::DigestContext;
using openssl::FreeWith;
using openssl::Key;
using Store = std::unique_ptr<X509_STORE, FreeWith<X509_STORE_free>>;
using StoreContext = std::unique_ptr<X509_STORE_CTX, FreeWith<X509_STORE_CTX_free>>;

struct FreeStack {
  void operator()(STACK_OF(X509) * certificates) const { sk_X509_free(certificates); }
};

Error Unfit(const std::string& why) {
  ERR_clear_error();
  return {ErrorCode::kInvalidArgument, why};
}

const unsigned char* Bytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

std::vector<Certificate> ReadCertificates(const std::string& pem) {
  std::vector<Certificate> found;
  const Bio text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  while (text != nullptr) {
    Certificate next(PEM_read_bio_X509(text.get(), nullptr, nullptr, nullptr));
    if (next == nullptr) {
      break;
    }
    found.push_back(std::move(next));
  }
  ERR_clear_error();  // It always ends with one.
  return found;
}

Result<std::string> ToDer(const X509& certificate) {
  unsigned char* bytes = nullptr;
  const int length = i2d_X509(&certificate, &bytes);
  if (length <= 0) {
    return Unfit("a certificate cannot be written as DER");
  }
  std::string der(reinterpret_cast<const char*>(bytes), static_cast<std::size_t>(length));
  OPENSSL_free(bytes);
  return der;
}

Result<std::vector<Certificate>> FromDer(const std::vector<std::string>& chain) {
  std::vector<Certificate> certificates;
  for (const std::string& der : chain) {
    const unsigned char* at = Bytes(der);
    Certificate certificate(d2i_X509(nullptr, &at, static_cast<long>(der.size())));
    if (certificate == nullptr) {
      return Unfit("the certificate cannot be read");
    }
    certificates.push_back(std::move(certificate));
  }
  if (certificates.empty() || certificates.size() > kChainMax) {
    return Unfit("there is no certificate, or there are too many");
  }
  return certificates;
}

// Ed25519 and Ed448 have a digest of their own.
const EVP_MD* DigestFor(const EVP_PKEY& key) {
  const int kind = EVP_PKEY_get_base_id(&key);
  return kind == EVP_PKEY_ED25519 || kind == EVP_PKEY_ED448 ? nullptr : EVP_sha256();
}

Result<void> CheckChain(const std::string& authorities, const std::vector<Certificate>& chain) {
  const Store trusted(X509_STORE_new());
  const StoreContext context(X509_STORE_CTX_new());
  const std::unique_ptr<STACK_OF(X509), FreeStack> others(sk_X509_new_null());
  if (trusted == nullptr || context == nullptr || others == nullptr) {
    return Unfit("there is no memory to check a certificate");
  }
  for (const Certificate& authority : ReadCertificates(authorities)) {
    X509_STORE_add_cert(trusted.get(), authority.get());
  }
  for (const Certificate& each : chain) {
    sk_X509_push(others.get(), each.get());
  }
  if (X509_STORE_CTX_init(context.get(), trusted.get(), chain.front().get(), others.get()) != 1 ||
      X509_STORE_CTX_set_purpose(context.get(), X509_PURPOSE_SSL_CLIENT) != 1 ||
      X509_verify_cert(context.get()) != 1) {
    const int why = X509_STORE_CTX_get_error(context.get());
    return Unfit(std::string("the certificate does not count: ") +
                 X509_verify_cert_error_string(why));
  }
  return {};
}

}  // namespace

Result<CertifiedSignature> SignWithCertificate(const PemPair& signer, std::string_view message) {
  const Error unfit = Unfit("the certificate and its key do not belong together");
  if (!BelongTogether(signer)) {
    return unfit;
  }
  const Bio text(BIO_new_mem_buf(signer.key.data(), static_cast<int>(signer.key.size())));
  const Key key(text == nullptr ? nullptr
                                : PEM_read_bio_PrivateKey(text.get(), nullptr, nullptr, nullptr));
  const DigestContext signing(EVP_MD_CTX_new());
  std::size_t length = 0;
  if (key == nullptr || signing == nullptr ||
      EVP_DigestSignInit(signing.get(), nullptr, DigestFor(*key), nullptr, key.get()) != 1 ||
      EVP_DigestSign(signing.get(), nullptr, &length, Bytes(message), message.size()) != 1) {
    return unfit;
  }
  CertifiedSignature made{.chain = {}, .signature = std::string(length, '\0')};
  if (EVP_DigestSign(signing.get(), reinterpret_cast<unsigned char*>(made.signature.data()),
                     &length, Bytes(message), message.size()) != 1) {
    return unfit;
  }
  made.signature.resize(length);
  for (const Certificate& each : ReadCertificates(signer.certificate)) {
    FIRN_TRY_ASSIGN(std::string der, ToDer(*each));
    made.chain.push_back(std::move(der));
  }
  return made;
}

Result<std::shared_ptr<const x509_st>> CheckSignature(const std::string& authorities,
                                                      const CertifiedSignature& signed_message,
                                                      std::string_view message) {
  FIRN_TRY_ASSIGN(std::vector<Certificate> chain, FromDer(signed_message.chain));
  FIRN_TRY(CheckChain(authorities, chain));
  EVP_PKEY* const key = X509_get0_pubkey(chain.front().get());
  const DigestContext verifying(EVP_MD_CTX_new());
  const std::string& signature = signed_message.signature;
  if (key == nullptr || verifying == nullptr ||
      EVP_DigestVerifyInit(verifying.get(), nullptr, DigestFor(*key), nullptr, key) != 1 ||
      EVP_DigestVerify(verifying.get(), Bytes(signature), signature.size(), Bytes(message),
                       message.size()) != 1) {
    return Unfit("the signature is not that of the certificate's key for this request");
  }
  return std::shared_ptr<const x509_st>(chain.front().release(), X509_free);
}

}  // namespace firn
