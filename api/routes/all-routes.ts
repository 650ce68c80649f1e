/** Every resource of the API. */
import type { ApiApp, ApiContext } from '../context.ts';
import { addApply } from './apply.ts';
import { addAudit } from './audit.ts';
import { addClusters } from './clusters.ts';
import { addFleets } from './fleets.ts';
import { addFreezes } from './freezes.ts';
import { addHealth } from './health.ts';
import { addHosts } from './hosts.ts';
import { addInventory } from './inventory.ts';
import { addMigrations } from './migrations.ts';
import { addOperations } from './operations.ts';
import { addOrphans } from './orphans.ts';
import { addOverview } from './overview.ts';
import { addProofs } from './proofs.ts';
import { addReplicas } from './replicas.ts';
import { addReports } from './reports.ts';
import { addResults } from './results.ts';
import { addSchedulePlans } from './schedule-plans.ts';
import { addSchedules } from './schedules.ts';
import { addWebPage } from './web-page.ts';
import { addClusterHealth } from './cluster-health.ts';

export function addRoutes(app: ApiApp, context: ApiContext): void {
  addWebPage(app);
  addHealth(app, context);
  addOverview(app, context);
  addMigrations(app, context);
  addOrphans(app, context);
  addProofs(app, context);
  addReplicas(app, context);
  addClusters(app, context);
  addFleets(app, context);
  addSchedules(app, context);
  addFreezes(app, context);
  addResults(app, context);
  addReports(app, context);
  addSchedulePlans(app, context);
  addApply(app, context);
  addOperations(app, context);
  addInventory(app, context);
  addClusterHealth(app, context);
  addHosts(app, context);
  addAudit(app, context);
}
