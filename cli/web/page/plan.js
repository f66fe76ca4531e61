// The question before a stop or a removal. Its text is the agent's plan, as in a terminal.
import { ask } from './api.js';

// askPlan returns what requests for the paths would do, or throws the agent's refusal.
export const askPlan = (Method, paths) => ask('POST', '/plan', { body: paths.map(URL => ({ Method, URL })) });

export const approve = (question, plan) => confirm([question, '', ...plan.Lines].join('\n').trim());

// sealed returns the path of a single request, so that the agent carries out only this plan of it.
export const sealed = (path, plan) => `${path}${path.includes('?') ? '&' : '?'}expect-plan=${plan.Seal}`;
