// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certificate_verifier.h"

#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "base/list_items.h"
#include "net/tls/certificate_features.h"
#include "net/tls/certificate_names.h"
#include "net/tls/certificate_policies.h"
#include "net/tls/openssl.h"
#include "net/tls/revocation_list.h"

namespace firn::net {

namespace {

constexpr int kSignatureChecksMax = 100;  // For finding one chain, as in Go.

// Holds a reference to each certificate.
struct ReleaseCertificates {
  void operator()(STACK_OF(X509) * certificates) const {
    sk_X509_pop_free(certificates, X509_free);
  }
};
using CertificateStack = std::unique_ptr<STACK_OF(X509), ReleaseCertificates>;

// OpenSSL goes by names and key IDs, and so picks the wrong one of two authorities that share a
// name. It also asks here for this node's own chain, which has no limit.
int IsIssuedBy(X509_STORE_CTX* store, X509* certificate, X509* issuer) {
  int* const checks_left = static_cast<int*>(X509_STORE_CTX_get_app_data(store));
  if (X509_NAME_cmp(X509_get_issuer_name(certificate), X509_get_subject_name(issuer)) != 0 ||
      (checks_left != nullptr && --*checks_left < 0)) {
    return 0;
  }
  return openssl::IsSignedBy(*certificate, *issuer) ? 1 : 0;
}

template <typename Predicate>
bool TrustsAnyNamed(X509_STORE_CTX& store, const X509_NAME* name, const Predicate& matches) {
  const CertificateStack namesakes(X509_STORE_CTX_get1_certs(&store, name));
  for (int i = 0; i < sk_X509_num(namesakes.get()); ++i) {
    if (matches(sk_X509_value(namesakes.get(), i))) {
      return true;
    }
  }
  return false;
}

// Returns the presented authorities that descend from a trusted one. The search runs downwards, so
// that it never computes with a key that a stranger chose.
CertificateStack FindIntermediates(X509_STORE_CTX& store) {
  CertificateStack found(sk_X509_new_null());
  const X509* const leaf = X509_STORE_CTX_get0_cert(&store);
  const auto is_leaf = [leaf](const X509* other) { return X509_cmp(leaf, other) == 0; };
  if (TrustsAnyNamed(store, X509_get_subject_name(leaf), is_leaf)) {
    return found;  // Its issuers no longer matter.
  }
  const auto keep = [&found](X509* each) {
    return X509_add_cert(found.get(), each, X509_ADD_FLAG_UP_REF) == 1;
  };
  const STACK_OF(X509)* const presented = X509_STORE_CTX_get0_untrusted(&store);
  std::vector<X509*> others;
  for (int i = 0; i < sk_X509_num(presented); ++i) {
    if (X509* each = sk_X509_value(presented, i); each != leaf && X509_check_ca(each) != 0) {
      others.push_back(each);
    }
  }
  std::erase_if(others, [&](X509* each) {
    const auto is_issuer = [&](X509* issuer) { return IsIssuedBy(&store, each, issuer) == 1; };
    return TrustsAnyNamed(store, X509_get_issuer_name(each), is_issuer) && keep(each);
  });
  for (int i = 0; i < sk_X509_num(found.get()); ++i) {
    std::erase_if(others, [&](X509* each) {
      return IsIssuedBy(&store, each, sk_X509_value(found.get(), i)) == 1 && keep(each);
    });
  }
  return found;
}

bool BuildChain(X509_STORE_CTX& store) {
  X509_VERIFY_PARAM* const options = X509_STORE_CTX_get0_param(&store);
  X509_VERIFY_PARAM_set_flags(options, X509_V_FLAG_PARTIAL_CHAIN);
  X509_VERIFY_PARAM_set_hostflags(options, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
  X509_VERIFY_PARAM_set_purpose(options, X509_PURPOSE_ANY);
  int checks_left = kSignatureChecksMax;
  X509_STORE_CTX_set_app_data(&store, &checks_left);
  const CertificateStack intermediates = FindIntermediates(store);
  X509_STORE_CTX_set0_untrusted(&store, intermediates.get());
  const bool is_valid = X509_verify_cert(&store) == 1;
  X509_STORE_CTX_set0_untrusted(&store, nullptr);
  X509_STORE_CTX_set_app_data(&store, nullptr);
  return is_valid;
}

// Only extended key usages count, and those of the authorities too.
bool VerifyChain(X509_STORE_CTX& store, CertificateUse use, CertificateRules rules) {
  if (!BuildChain(store)) {
    return false;
  }
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(&store);
  if (rules == CertificateRules::kEtcd) {
    if (const int verdict = CheckCertificatePolicies(*chain); verdict != X509_V_OK) {
      X509_STORE_CTX_set_error(&store, verdict);
      return false;
    }
  }
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    X509& each = *sk_X509_value(chain, i);
    const bool is_trusted = i >= X509_STORE_CTX_get_num_untrusted(&store);
    int verdict = X509_V_OK;
    if (!AllowsUse(each, use)) {
      verdict = X509_V_ERR_INVALID_PURPOSE;
    } else if (rules == CertificateRules::kEtcd) {
      verdict = CheckCertificateFeatures(each, is_trusted);
    }
    if (verdict != X509_V_OK) {
      X509_STORE_CTX_set_error(&store, verdict);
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
          std::ranges::count(ListItems(policy.allowed_names),
                             CommonNameOf(certificate, policy.rules)) > 0) &&
         (policy.allowed_hosts.empty() ||
          std::ranges::any_of(ListItems(policy.allowed_hosts), has_host));
}

}  // namespace

bool AllowsUse(X509& certificate, CertificateUse use) {
  const std::uint32_t usages = X509_get_extended_key_usage(&certificate);
  const bool allows_client = (usages & (XKU_ANYEKU | XKU_SSL_CLIENT)) != 0;
  const bool allows_server = (usages & (XKU_ANYEKU | XKU_SSL_SERVER)) != 0;
  return (allows_client || use == CertificateUse::kServer) &&
         (allows_server || use == CertificateUse::kClient);
}

void PrepareAuthorities(X509_STORE& authorities) {
  X509_STORE_set_check_issued(&authorities, IsIssuedBy);
}

bool VerifyCertificate(X509_STORE_CTX& store, CertificateUse use, const TlsPolicy& policy) {
  if (use == CertificateUse::kMember && policy.rules == CertificateRules::kEtcd) {
    use = CertificateUse::kClient;
  }
  if (!policy.trusts_any_issuer && !VerifyChain(store, use, policy.rules)) {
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
