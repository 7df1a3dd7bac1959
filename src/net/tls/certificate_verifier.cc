// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certificate_verifier.h"

#include <openssl/x509_vfy.h>

#include <algorithm>
#include <memory>

#include "base/list_items.h"
#include "net/tls/certificate_names.h"
#include "net/tls/revocation_list.h"

namespace firn::server {

namespace {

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

bool VerifyCertificate(X509_STORE_CTX& store, const TlsPolicy& policy) {
  if (!policy.trusts_any_issuer && X509_verify_cert(&store) != 1) {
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

}  // namespace firn::server
