// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certificate_verifier.h"

#include <openssl/err.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>

#include "base/list_items.h"
#include "net/tls/certificate_names.h"
#include "net/tls/revocation_list.h"

namespace firn::net {

namespace {

// OpenSSL goes by names and key IDs, and so picks the wrong one of two authorities that share a
// name.
int IsIssuedBy(X509_STORE_CTX*, X509* certificate, X509* issuer) {
  if (X509_NAME_cmp(X509_get_issuer_name(certificate), X509_get_subject_name(issuer)) != 0) {
    return 0;
  }
  ERR_set_mark();
  const bool is_signed = X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
  ERR_pop_to_mark();
  return is_signed ? 1 : 0;
}

bool IsLeafTrusted(X509_STORE_CTX& store) {
  const X509* const leaf = X509_STORE_CTX_get0_cert(&store);
  STACK_OF(X509)* const namesakes = X509_STORE_CTX_get1_certs(&store, X509_get_subject_name(leaf));
  bool is_trusted = false;
  for (int i = 0; i < sk_X509_num(namesakes); ++i) {
    is_trusted = is_trusted || X509_cmp(leaf, sk_X509_value(namesakes, i)) == 0;
  }
  sk_X509_pop_free(namesakes, X509_free);
  return is_trusted;
}

// Only extended key usages count, and those of the authorities too.
bool VerifyChain(X509_STORE_CTX& store, CertificateUse use) {
  X509_VERIFY_PARAM* const rules = X509_STORE_CTX_get0_param(&store);
  X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_PARTIAL_CHAIN);
  X509_VERIFY_PARAM_set_hostflags(rules, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
  X509_VERIFY_PARAM_set_purpose(rules, X509_PURPOSE_ANY);
  if (IsLeafTrusted(store)) {  // Its issuers no longer matter.
    X509_STORE_CTX_set0_untrusted(&store, nullptr);
  }
  if (X509_verify_cert(&store) != 1) {
    return false;
  }
  const std::uint32_t wanted =
      XKU_ANYEKU | (use == CertificateUse::kClient ? XKU_SSL_CLIENT : XKU_SSL_SERVER);
  const STACK_OF(X509)* chain = X509_STORE_CTX_get0_chain(&store);
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    if ((X509_get_extended_key_usage(sk_X509_value(chain, i)) & wanted) == 0) {
      X509_STORE_CTX_set_error(&store, X509_V_ERR_INVALID_PURPOSE);
      return false;
    }
  }
  return true;
}

int CheckRevocation(const X509_STORE_CTX& store, const std::string& path) {
  const std::shared_ptr<const RevocationList> list = RevocationList::Read(path);
  if (list == nullptr) {
    return X509_V_ERR_UNABLE_TO_GET_CRL;
  }
  const STACK_OF(X509)* chain = X509_STORE_CTX_get0_chain(&store);
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    if (list->Revokes(*sk_X509_value(chain, i))) {
      return X509_V_ERR_CERT_REVOKED;
    }
  }
  return X509_V_OK;
}

bool IsAllowed(const X509& certificate, const TlsPolicy& policy) {
  const auto has_host = [&](const std::string& host) { return NamesHost(certificate, host + ":"); };
  return (policy.allowed_names.empty() ||
          std::ranges::count(ListItems(policy.allowed_names), CommonNameOf(certificate)) > 0) &&
         (policy.allowed_hosts.empty() ||
          std::ranges::any_of(ListItems(policy.allowed_hosts), has_host));
}

}  // namespace

void PrepareAuthorities(X509_STORE& authorities) {
  X509_STORE_set_check_issued(&authorities, IsIssuedBy);
}

bool VerifyCertificate(X509_STORE_CTX& store, CertificateUse use, const TlsPolicy& policy) {
  if (!policy.trusts_any_issuer && !VerifyChain(store, use)) {
    return false;
  }
  int verdict = policy.crl.empty() ? X509_V_OK : CheckRevocation(store, policy.crl);
  if (!IsAllowed(*X509_STORE_CTX_get0_cert(&store), policy)) {
    verdict = X509_V_ERR_CERT_REJECTED;
  }
  X509_STORE_CTX_set_error(&store, verdict);
  return verdict == X509_V_OK;
}

Result<void> CheckRevocationList(const TlsPolicy& policy) {
  if (!policy.crl.empty() && RevocationList::Read(policy.crl) == nullptr) {
    return Error{ErrorCode::kInvalidArgument,
                 policy.crl + " is not a readable certificate revocation list in PEM or DER"};
  }
  return {};
}

}  // namespace firn::net
