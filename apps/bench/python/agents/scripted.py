"""A model in this process, which calls one tool in each of ten turns and then answers."""

from pydantic_ai import ModelMessage, ModelResponse, TextPart, ToolCallPart
from pydantic_ai.models.function import AgentInfo, FunctionModel

TURNS = 10
ANSWER = "All orders have shipped."


async def respond(messages: list[ModelMessage], _: AgentInfo) -> ModelResponse:
    turn = len(messages) // 2
    return ModelResponse([ToolCallPart("find_order", {"number": turn}) if turn < TURNS else TextPart(ANSWER)])


model = FunctionModel(respond)
