/** The setting by which the agent and the storage host load backend families. */
import { z } from 'zod';

/** A relative path would depend on the working directory of a service. */
const pathOrPackage = /^(?:\/.+|(?!.*\.[cm]?js$)(?:@[\w.-]+\/)?\w[\w./-]*)$/;

export const familyModulesSchema = z
  .array(z.string().regex(pathOrPackage, 'must be an absolute path, or the name of a package'))
  .exactOptional()
  .describe(
    'Modules that export further backend families: absolute paths of JavaScript files, or names of packages installed beside Quorumshift. Give the agent and the storage host the same list.',
  );
