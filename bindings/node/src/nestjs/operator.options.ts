import type { KeyObject } from 'node:crypto';
import { ConfigurableModuleBuilder, type ConfigurableModuleCls } from '@nestjs/common';

/** How tokens are verified. Give one of `secret`, `publicKey` and `jwksUrl`. A token must have an expiry. */
export interface OperatorJwtOptions {
  /** For HS256; at least 32 bytes. */
  secret?: string;
  /** A PEM text or a key object. */
  publicKey?: string | KeyObject;
  /** The https URL of an identity provider's keys. It requires `issuer`. */
  jwksUrl?: string;
  /** The required `iss`; not checked when unset. */
  issuer?: string;
  /** What `aud` must be or contain. Default: 'trilha'. */
  audience?: string;
  /** The claim with the role or roles: a name, or a JSON Pointer such as '/realm_access/roles'. Default: 'role'. */
  roleClaim?: string;
  /** The role that a token must have. Default: 'admin'. */
  role?: string;
}

export interface OperatorOptions {
  /** The addresses and networks (CIDR) that may call. An empty list allows nobody. */
  allow: readonly string[];
  /** How the bearer tokens are verified, and which role they need. */
  jwt: OperatorJwtOptions;
  /** The limit of each client address, over all four routes. Default: 600. */
  requestsPerMinute?: number;
}

const { ConfigurableModuleClass, MODULE_OPTIONS_TOKEN } = new ConfigurableModuleBuilder<OperatorOptions>({
  moduleName: 'EventBusOperator',
})
  .setClassMethodName('forRoot')
  .setFactoryMethodName('createOperatorOptions')
  .build();

// Annotated, because TypeScript before 5.3 cannot parse the type that would be inferred.
/** Provides forRoot() and forRootAsync(). */
export const OperatorModuleBase: ConfigurableModuleCls<OperatorOptions, 'forRoot', 'createOperatorOptions'> =
  ConfigurableModuleClass;
export const OPERATOR_OPTIONS = MODULE_OPTIONS_TOKEN;
