// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certificate_features.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <initializer_list>
#include <memory>

#include "net/tls/openssl.h"

namespace firn::net {

namespace {

bool IsOneOf(int value, std::initializer_list<int> values) {
  return std::ranges::count(values, value) > 0;
}

bool HasSupportedKey(const X509& certificate, bool is_trusted) {
  constexpr int kPresentedRsaBitsMax = 8'192;
  const EVP_PKEY* const key = X509_get0_pubkey(&certificate);
  const int type = key == nullptr ? EVP_PKEY_NONE : EVP_PKEY_get_base_id(key);
  if (type == EVP_PKEY_EC) {
    std::array<char, 64> curve{};
    return EVP_PKEY_get_group_name(key, curve.data(), curve.size(), nullptr) == 1 &&
           IsOneOf(OBJ_sn2nid(curve.data()),
                   {NID_secp224r1, NID_X9_62_prime256v1, NID_secp384r1, NID_secp521r1});
  }
  return type == EVP_PKEY_ED25519 ||
         (type == EVP_PKEY_RSA && (is_trusted || EVP_PKEY_get_bits(key) <= kPresentedRsaBitsMax));
}

// Ed25519 names no digest.
bool HasSupportedDigest(X509& certificate) {
  int digest = NID_undef;
  return X509_get_signature_info(&certificate, &digest, nullptr, nullptr, nullptr) == 1 &&
         IsOneOf(digest, {NID_undef, NID_sha256, NID_sha384, NID_sha512});
}

bool HasSupportedSubject(const X509& certificate) {
  const X509_NAME* const subject = X509_get_subject_name(&certificate);
  for (int i = 0; i < X509_NAME_entry_count(subject); ++i) {
    if (!IsOneOf(ASN1_STRING_type(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, i))),
                 {V_ASN1_UTF8STRING, V_ASN1_PRINTABLESTRING, V_ASN1_IA5STRING, V_ASN1_T61STRING,
                  V_ASN1_BMPSTRING, V_ASN1_NUMERICSTRING})) {
      return false;
    }
  }
  return true;
}

bool HasSupportedConstraints(const X509& certificate) {
  int is_critical = 0;
  const std::unique_ptr<NAME_CONSTRAINTS, openssl::FreeWith<NAME_CONSTRAINTS_free>> constraints(
      static_cast<NAME_CONSTRAINTS*>(
          X509_get_ext_d2i(&certificate, NID_name_constraints, &is_critical, nullptr)));
  if (constraints == nullptr || is_critical != 1) {
    return true;
  }
  for (const auto* names : {constraints->permittedSubtrees, constraints->excludedSubtrees}) {
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(names); ++i) {
      if (!IsOneOf(sk_GENERAL_SUBTREE_value(names, i)->base->type,
                   {GEN_DNS, GEN_IPADD, GEN_EMAIL, GEN_URI})) {
        return false;
      }
    }
  }
  return true;
}

}  // namespace

int CheckCertificateFeatures(X509& certificate, bool is_trusted) {
  if (!HasSupportedKey(certificate, is_trusted) ||
      (!is_trusted && !HasSupportedDigest(certificate))) {
    return X509_V_ERR_UNSUPPORTED_SIGNATURE_ALGORITHM;
  }
  if (!HasSupportedSubject(certificate)) {
    return X509_V_ERR_UNSUPPORTED_NAME_SYNTAX;
  }
  return HasSupportedConstraints(certificate) ? X509_V_OK : X509_V_ERR_UNSUPPORTED_CONSTRAINT_TYPE;
}

}  // namespace firn::net
