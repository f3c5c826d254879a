// Lists the problems of a cluster. Only administrators see some details, such as why backups fail.
import type { V1ReplyOf } from '@rrmq/contract';
import { RrmqError } from '../common/error.ts';
import type { CallOptions } from '../common/options.ts';
import type { ApiCaller } from '../transport/api-caller.ts';
import { requestWith } from '../transport/feature-support.ts';

type List = V1ReplyOf<'listProblems'>;
type Problem = List['problems'][number] & { readonly endedAt?: string };

/** `any` covers every later kind and action. Released nodes look only for the other values. */
const PREFER = 'problems=all, problem-kinds=2, problem-kinds=3, problem-kinds=4, problem-kinds=any';

const isDenied = (error: unknown): boolean =>
  error instanceof RrmqError && (error.status === 401 || error.status === 403);

/**
 * The client token decides which problems are listed, and the admin token only adds details. A wrong
 * admin token therefore hides nothing. If the node denies the first request, the admin token is used alone.
 */
export async function listProblems(
  api: ApiCaller,
  query: { readonly topic: string | undefined; readonly ended: number | undefined },
  options: CallOptions,
): Promise<List> {
  const ask = (credentials?: Record<string, string>): Promise<List> => {
    const headers = { prefer: PREFER, ...credentials };
    return requestWith(
      api,
      'the list of problems',
      { name: 'listProblems', query, headers },
      options,
    );
  };
  const admin = api.credentialsFor('putAccess');
  if (admin['authorization'] === api.credentialsFor('listProblems')['authorization']) return ask();
  const askAsAdmin = (): Promise<List | undefined> =>
    ask(admin).catch((error: unknown) => {
      if (!isDenied(error)) throw error;
      return undefined;
    });
  let list: List;
  try {
    list = await ask();
  } catch (error) {
    const asAdmin = isDenied(error) ? await askAsAdmin() : undefined;
    if (asAdmin === undefined) throw error;
    return asAdmin;
  }
  const { problems, ended } = list;
  if (![...problems, ...(ended?.problems ?? [])].some(isOfCluster)) return list;
  const detailed = await askAsAdmin();
  return {
    ...list,
    problems: addDetails(problems, detailed?.problems),
    ...(ended && {
      ended: { ...ended, problems: addDetails(ended.problems, detailed?.ended?.problems) },
    }),
  };
}

const isOfCluster = ({ topic }: Problem): boolean => topic === undefined;

const addDetails = <Each extends Problem>(problems: Each[], detailed: Each[] = []): Each[] =>
  problems.map((problem) =>
    isOfCluster(problem)
      ? (detailed.find(({ id, endedAt }) => id === problem.id && endedAt === problem.endedAt) ??
        problem)
      : problem,
  );
