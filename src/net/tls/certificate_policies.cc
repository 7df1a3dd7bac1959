// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certificate_policies.h"

#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string_view>

#include "net/tls/openssl.h"

namespace firn::net {

namespace {

struct PolicyExtensions {
  bool has_policies = false;
  // How many certificates may follow this one before the chain needs a policy.
  std::optional<long> required_after;
};

void FreePolicyMappings(POLICY_MAPPINGS* mappings) {
  sk_POLICY_MAPPING_pop_free(mappings, POLICY_MAPPING_free);
}

// Returns null if the extension is absent or invalid.
template <typename Extension, auto kFree>
auto DecodeExtension(const X509& certificate, int nid, bool& is_valid) {
  int found = 0;
  std::unique_ptr<Extension, openssl::FreeWith<kFree>> extension(
      static_cast<Extension*>(X509_get_ext_d2i(&certificate, nid, &found, nullptr)));
  is_valid = is_valid && (extension != nullptr || found == -1);
  return extension;
}

bool RepeatsPolicy(const CERTIFICATEPOLICIES* policies) {
  std::set<std::string_view> seen;
  for (int i = 0; i < sk_POLICYINFO_num(policies); ++i) {
    const ASN1_OBJECT* const id = sk_POLICYINFO_value(policies, i)->policyid;
    if (!seen.emplace(reinterpret_cast<const char*>(OBJ_get0_data(id)), OBJ_length(id)).second) {
      return true;
    }
  }
  return false;
}

bool MapsAnyPolicy(const POLICY_MAPPINGS* mappings) {
  for (int i = 0; i < sk_POLICY_MAPPING_num(mappings); ++i) {
    const POLICY_MAPPING& mapping = *sk_POLICY_MAPPING_value(mappings, i);
    if (OBJ_obj2nid(mapping.issuerDomainPolicy) == NID_any_policy ||
        OBJ_obj2nid(mapping.subjectDomainPolicy) == NID_any_policy) {
      return true;
    }
  }
  return false;
}

// Returns nullopt if one of them is invalid.
std::optional<PolicyExtensions> ReadPolicyExtensions(const X509& certificate) {
  bool is_valid = true;
  const auto policies = DecodeExtension<CERTIFICATEPOLICIES, CERTIFICATEPOLICIES_free>(
      certificate, NID_certificate_policies, is_valid);
  const auto constraints = DecodeExtension<POLICY_CONSTRAINTS, POLICY_CONSTRAINTS_free>(
      certificate, NID_policy_constraints, is_valid);
  const auto mappings = DecodeExtension<POLICY_MAPPINGS, FreePolicyMappings>(
      certificate, NID_policy_mappings, is_valid);
  DecodeExtension<ASN1_INTEGER, ASN1_INTEGER_free>(certificate, NID_inhibit_any_policy, is_valid);
  if (!is_valid || RepeatsPolicy(policies.get()) || MapsAnyPolicy(mappings.get())) {
    return std::nullopt;
  }
  PolicyExtensions extensions;
  extensions.has_policies = sk_POLICYINFO_num(policies.get()) > 0;
  if (constraints != nullptr && constraints->requireExplicitPolicy != nullptr) {
    extensions.required_after = ASN1_INTEGER_get(constraints->requireExplicitPolicy);
  }
  return extensions;
}

// Compares bytes, as Go does. OpenSSL ignores case and the type of string.
bool IsSelfIssued(const X509& certificate) {
  const auto encoded = [](const X509_NAME* name) {
    const unsigned char* bytes = nullptr;
    std::size_t size = 0;
    X509_NAME_get0_der(name, &bytes, &size);
    return std::span(bytes, size);
  };
  return std::ranges::equal(encoded(X509_get_subject_name(&certificate)),
                            encoded(X509_get_issuer_name(&certificate)));
}

bool HasValidPolicy(STACK_OF(X509) & chain) {
  STACK_OF(ASN1_OBJECT)* const accepted = sk_ASN1_OBJECT_new_null();
  X509_POLICY_TREE* tree = nullptr;
  int is_explicit = 0;
  const bool is_valid =
      accepted != nullptr && sk_ASN1_OBJECT_push(accepted, OBJ_nid2obj(NID_any_policy)) > 0 &&
      X509_policy_check(&tree, &is_explicit, &chain, accepted, X509_V_FLAG_EXPLICIT_POLICY) ==
          X509_PCY_TREE_VALID;
  X509_policy_tree_free(tree);
  sk_ASN1_OBJECT_free(accepted);
  return is_valid;
}

}  // namespace

// OpenSSL 3.0 leaks the constraints of a certificate whose policies are absent or invalid. Such a
// chain has no valid policy, so OpenSSL need not see it.
int CheckCertificatePolicies(STACK_OF(X509) & chain) {
  bool all_have_policies = true;
  bool is_required = false;
  for (int i = 0, below = 0; i < sk_X509_num(&chain) - 1; ++i) {
    const X509& each = *sk_X509_value(&chain, i);
    const std::optional<PolicyExtensions> extensions = ReadPolicyExtensions(each);
    if (!extensions) {
      return X509_V_ERR_INVALID_POLICY_EXTENSION;
    }
    all_have_policies = all_have_policies && extensions->has_policies;
    is_required = is_required || extensions->required_after.value_or(below + 1) <= below;
    below += i == 0 || !IsSelfIssued(each) ? 1 : 0;
  }
  return !is_required || (all_have_policies && HasValidPolicy(chain))
             ? X509_V_OK
             : X509_V_ERR_NO_EXPLICIT_POLICY;
}

}  // namespace firn::net
