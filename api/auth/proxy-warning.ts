/** Finds a proxy's configuration that may let users choose their own role. Pure. */
import { defaultRoleHeader, type ApiConfig } from '../../schemas/control-config.ts';

export interface ProxyWarning {
  readonly measured: string;
  readonly remedy: string;
}

export function proxyWarning({ proxy }: ApiConfig): ProxyWarning | null {
  if (proxy === null || proxy.roleHeader !== undefined || proxy.groups !== undefined) return null;
  return {
    measured: `api.proxy has neither roleHeader nor groups, so the API trusts the header ${defaultRoleHeader}. Unless the proxy strips that header, any signed-in user can claim the role admin, and oauth2-proxy does not strip it by default`,
    remedy: `set api.proxy.groups, or set api.proxy.roleHeader to null. If the proxy does set or strip the header, set roleHeader to ${defaultRoleHeader}`,
  };
}
